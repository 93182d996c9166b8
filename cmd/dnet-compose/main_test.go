package main

import (
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"
)

func TestMain(m *testing.M) { testscript.Main(m, map[string]func(){"dnet-compose": main}) }

// TestScripts runs testdata/*.txtar.
func TestScripts(t *testing.T) {
	testscript.Run(t, testscript.Params{
		Dir: "testdata", RequireExplicitExec: true,
		Setup: func(env *testscript.Env) error {
			// The race detector would wait for a second at the end of each program.
			env.Setenv("GORACE", "atexit_sleep_ms=0")
			return serveDaemon(env)
		},
	})
}

// serveDaemon starts a daemon without objects or problems, whose address is in $DAEMON.
func serveDaemon(env *testscript.Env) error {
	directory, err := os.MkdirTemp("", "dnet") // the path of a socket must be short
	if err != nil {
		return err
	}
	env.Defer(func() { _ = os.RemoveAll(directory) })

	socket := filepath.Join(directory, "dnet.sock")
	listener, err := net.Listen("unix", socket)
	if err != nil {
		return err
	}
	env.Setenv("DAEMON", "unix://"+socket)

	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, "[]")
	}))
	_ = server.Listener.Close() // it was never used
	server.Listener = listener
	server.Start()
	env.Defer(server.Close)

	return nil
}

package command

import (
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/docker/libnetwork/client"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
)

func TestStopNamesWhyTheSandboxStays(t *testing.T) {
	sleep, err := exec.LookPath("sleep")
	link := filepath.Join(t.TempDir(), "dnet") // only a process of this name is killed
	if err := errors.Join(err, os.Symlink(sleep, link)); err != nil {
		t.Fatal(err)
	}
	runner := exec.CommandContext(t.Context(), link, "600")
	runner.Args[0] = "sleep"
	if err := runner.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = runner.Wait() })
	daemon := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		if r.Method == http.MethodDelete {
			w.WriteHeader(http.StatusInsufficientStorage)
			_ = json.NewEncoder(w).Encode(httpapi.Error{Kind: cnm.Exhausted, Message: "no space left on device"})
			return
		}
		_ = json.NewEncoder(w).Encode(httpapi.Sandbox{ID: sandID, ContainerID: "web", OwnerPID: runner.Process.Pid})
	}))
	defer daemon.Close()
	c, err := client.New("tcp://" + daemon.Listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if err := stop(t.Context(), c, "web", 0); !errors.Is(err, cnm.Exhausted) || !strings.Contains(err.Error(), "no space left") {
		t.Errorf("error %v, want the daemon's", err)
	}
}

package compat

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/binaries"
	"github.com/docker/libnetwork/test/fixture/testhost"
)

func TestMain(m *testing.M) { kerneltest.Main(m) }

// program returns the path of a program of this tree, or of the release that is being recorded.
func program(t *testing.T, name string) string {
	t.Helper()
	kerneltest.RequireRoot(t)
	if *record != "" {
		return filepath.Join(*programs, name)
	}
	return filepath.Join(binaries.Dir(t, "dnet", "dnetd"), name)
}

func dnet(t *testing.T, arguments string) (string, error) {
	t.Helper()
	command := exec.Command(program(t, "dnet"), strings.Fields(arguments)...)
	var stderr bytes.Buffer
	command.Stderr = &stderr
	out, err := command.Output()
	if err != nil {
		err = fmt.Errorf("dnet %s: %w: %s", arguments, err, &stderr)
	}
	return string(out), err
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// runDir returns a directory in the test's private /run, whose path is short enough for sockets.
func runDir(t *testing.T) string {
	t.Helper()
	kerneltest.RequireRoot(t)
	dir, err := os.MkdirTemp("/run", "compat")
	check(t, err)
	return dir
}

// daemon is a dnetd on a host that has just booted: a new network namespace and an empty exec root.
type daemon struct {
	t                 *testing.T
	namespace, socket string
	stop              func()
}

func startDaemon(t *testing.T, dataDir string) *daemon {
	t.Helper()
	host := testhost.New(t, kerneltest.NewNamespace(t))
	d, dir := &daemon{t: t, namespace: host.Namespace, socket: host.Socket()}, host.Dir
	notify, err := net.ListenPacket("unixgram", filepath.Join(dir, "notify"))
	check(t, err)
	defer notify.Close() //nolint:errcheck // it is only read
	command := exec.Command(program(t, "dnetd"), "-H", "unix://"+d.socket, "--data-dir", dataDir, "--exec-root", dir)
	command.Env = append(os.Environ(), "NOTIFY_SOCKET="+notify.LocalAddr().String())
	process := host.Start(t, "dnetd", command)
	d.stop = sync.OnceFunc(func() { check(t, process.Stop(syscall.SIGTERM)) })
	t.Cleanup(d.stop)
	check(t, notify.SetDeadline(time.Now().Add(time.Minute)))
	for message := make([]byte, 1024); !bytes.Contains(message, []byte("READY=1")); {
		_, _, err := notify.ReadFrom(message)
		check(t, err)
	}
	return d
}

func (d *daemon) try(arguments string) (string, error) {
	return dnet(d.t, "-H unix://"+d.socket+" "+arguments)
}

func (d *daemon) run(arguments string) string {
	d.t.Helper()
	out, err := d.try(arguments)
	check(d.t, err)
	return out
}

func (d *daemon) get(path string) []byte {
	d.t.Helper()
	client := http.Client{Transport: &http.Transport{
		DisableKeepAlives: true,
		DialContext:       func(context.Context, string, string) (net.Conn, error) { return net.Dial("unix", d.socket) },
	}}
	response, err := client.Get("http://dnet" + path)
	check(d.t, err)
	defer response.Body.Close() //nolint:errcheck // it is only read
	body, err := io.ReadAll(response.Body)
	check(d.t, err)
	return body
}

// walkJSON visits each scalar of a JSON text. Other text has none.
func walkJSON(text string, visit func(path string, value any)) {
	var walk func(string, any)
	walk = func(path string, value any) {
		switch value := value.(type) {
		case nil:
		case map[string]any:
			for key, member := range value {
				walk(path+"."+key, member)
			}
		case []any:
			for _, element := range value {
				walk(path+"[]", element)
			}
		default:
			visit(path, value)
		}
	}
	var root any
	if json.Unmarshal([]byte(text), &root) == nil {
		walk("", root)
	}
}

// lost returns the recorded facts of a kind that are not among today's.
func (r recording) lost(t *testing.T, kind string, facts []string) []string {
	t.Helper()
	return slices.DeleteFunc(r.read(t, kind+".txt"), func(fact string) bool { return slices.Contains(facts, fact) })
}

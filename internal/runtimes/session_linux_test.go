package runtimes

import (
	"context"
	"errors"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/runtimes/docker/dockerapi"
)

// unitSocket is in the private /run of kerneltest.Main.
const unitSocket = "/run/docker.sock"

// socketUnit plays docker.socket, which keeps the listening socket open while Docker is stopped.
type socketUnit struct {
	t        *testing.T
	listener *net.UnixListener
}

func newSocketUnit(t *testing.T) socketUnit {
	listener, err := net.ListenUnix("unix", &net.UnixAddr{Name: unitSocket})
	ok(t, err)
	t.Cleanup(func() { ok(t, listener.Close()) })
	return socketUnit{t, listener}
}

// start serves the socket, while a process named dockerd has it open. shutDown closes it as dockerd does, and returns a
// channel that is closed when all clients have left.
func (u socketUnit) start(handler http.Handler, flags ...string) (shutDown func() <-chan struct{}) {
	file, err := u.listener.File()
	ok(u.t, err)
	program := filepath.Join(u.t.TempDir(), "dockerd")
	ok(u.t, os.Symlink("/bin/sh", program))
	cmd := exec.Command(program, append([]string{"-c", "echo; read x; exec 3<&-; echo; read x", "sh"}, flags...)...)
	cmd.ExtraFiles = []*os.File{file}
	input, inputErr := cmd.StdinPipe()
	output, outputErr := cmd.StdoutPipe()
	ok(u.t, errors.Join(inputErr, outputErr, cmd.Start()))
	_, readErr := output.Read(make([]byte, 1))
	listener, err := net.FileListener(file)
	ok(u.t, errors.Join(readErr, err, file.Close()))
	server := &http.Server{Handler: handler, ReadHeaderTimeout: kerneltest.Limit}
	var group sync.WaitGroup
	group.Go(func() { _ = server.Serve(listener) })
	u.t.Cleanup(func() { _, _, _ = server.Close(), input.Close(), cmd.Wait(); group.Wait() })
	return func() <-chan struct{} {
		_, writeErr := input.Write([]byte("\n"))
		_, readErr := output.Read(make([]byte, 1))
		ok(u.t, errors.Join(writeErr, readErr))
		left := make(chan struct{})
		group.Go(func() { _ = server.Shutdown(context.Background()); close(left) })
		return left
	}
}

func (u socketUnit) wantNoConnection(when string) {
	u.t.Helper()
	ok(u.t, u.listener.SetDeadline(time.Now().Add(150*time.Millisecond)))
	if conn, err := u.listener.Accept(); err == nil {
		ok(u.t, conn.Close())
		u.t.Errorf("%s, a connection starts Docker", when)
	}
}

func TestDockerStaysStopped(t *testing.T) {
	h := newDockerHost(t)
	unit := newSocketUnit(t)
	shutDown := unit.start(h.api)
	h.restart(unitSocket)
	h.run("www")
	h.awaitReady(1)
	h.awaitSettings("www")

	left := shutDown()
	await(t, "the shutdown", func() bool {
		_, err := h.containers.inspect(t.Context(), "www")
		return errors.Is(err, dockerapi.ErrStopped)
	})
	h.api.events <- "disconnect www"
	h.signal("www", 15, time.Now())
	h.awaitReady(0)
	select {
	case <-left:
	case <-time.After(kerneltest.Limit):
		t.Fatal("Docker still waits for a client")
	}
	unit.wantNoConnection("during the shutdown")
	h.restart(unitSocket)
	unit.wantNoConnection("after a restart of the daemon")

	unit.start(h.api)
	h.run("next")
	h.awaitReady(1)
}

func TestOneStreamAndOneInspection(t *testing.T) {
	h := newDockerHost(t)
	var streams, inspections atomic.Int32
	newSocketUnit(t).start(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/events":
			streams.Add(1)
		case "/containers/www/json":
			inspections.Add(1)
		}
		h.api.ServeHTTP(w, r)
	}))
	h.restart(unitSocket)
	h.run("www")
	h.awaitReady(1)
	h.awaitSettings("www")
	const events, fromTheStart = 10, 3 // inspections that the start has scheduled may still be to come
	inspections.Store(0)
	for i := range events {
		status := []string{"unhealthy", "healthy"}[i%2]
		h.api.replies.Store("/containers/www/json", `{"Id": "www", "Name": "/www", "State": {"Running": true, "Health": {"Status": "`+status+`"}},
			"Config": {"Labels": {"dnet.service": "shop"}}, "NetworkSettings": {"Networks": {"app": {"EndpointID": "www"}}}}`)
		h.api.events <- "health_status www"
		h.awaitReady(i % 2)
	}
	if streams.Load() != 1 || inspections.Load() > events+fromTheStart {
		t.Errorf("%d events took %d streams and %d inspections", events, streams.Load(), inspections.Load())
	}
}

func TestStopTimeout(t *testing.T) {
	kerneltest.RequireRoot(t)
	const unlimited = -1
	for name, c := range map[string]struct {
		own        *int
		file, flag string
		want       time.Duration
	}{
		"default":      {file: `{}`, want: 10 * time.Second},
		"by flag":      {flag: "--default-stop-timeout=60", want: time.Minute},
		"by file":      {file: "\ufeff{\r\n\"default-stop-timeout\": 120}", want: 2 * time.Minute},
		"zero by file": {file: `{"default-stop-timeout": 0}`},
		"its own":      {own: new(1), flag: "--default-stop-timeout=60", want: time.Second},
		"no limit":     {own: new(-1), want: unlimited},
	} {
		t.Run(name, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "daemon.json")
			ok(t, os.WriteFile(path, []byte(c.file), 0o600))
			newSocketUnit(t).start(http.NotFoundHandler(), "--config-file", path, c.flag)
			d := NewContainers(unitSocket)
			d.settings["www"] = settings{stopTimeout: c.own}
			if got, limited := d.stopTimeout("www"); limited == (c.want == unlimited) || (limited && got != c.want) {
				t.Errorf("got %v, %t; want %v", got, limited, c.want)
			}
		})
	}
}

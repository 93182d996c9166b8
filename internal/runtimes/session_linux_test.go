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
	// cache is the path of BuildKit's cache file, which dockerd keeps open. An old modification time shows that dockerd has finished
	// starting.
	cache string
}

func newSocketUnit(t *testing.T) socketUnit {
	listener, err := net.ListenUnix("unix", &net.UnixAddr{Name: unitSocket})
	ok(t, err)
	t.Cleanup(func() { ok(t, listener.Close()) })
	cache := filepath.Join(t.TempDir(), "buildkit", "cache.db")
	ok(t, errors.Join(os.Mkdir(filepath.Dir(cache), 0o700), os.WriteFile(cache, nil, 0o600), os.Chtimes(cache, time.Time{}, time.Unix(1, 0))))
	return socketUnit{t, listener, cache}
}

// start serves the socket, while a process named dockerd has it open. shutDown closes it as dockerd does, and returns a
// channel that is closed when all clients have left.
func (u socketUnit) start(handler http.Handler, flags ...string) (shutDown func() <-chan struct{}) {
	file, err := u.listener.File()
	ok(u.t, err)
	program := filepath.Join(u.t.TempDir(), "dockerd")
	ok(u.t, os.Symlink("/bin/sh", program))
	cmd := exec.Command(program, append([]string{"-c", "echo $$ >/run/docker.pid; echo; read x; exec 3<&-; echo; read x", "sh"}, flags...)...)
	cache, err := os.Open(u.cache)
	ok(u.t, err)
	cmd.ExtraFiles = []*os.File{file, cache}
	input, inputErr := cmd.StdinPipe()
	output, outputErr := cmd.StdoutPipe()
	ok(u.t, errors.Join(inputErr, outputErr, cmd.Start()))
	_, readErr := output.Read(make([]byte, 1))
	listener, err := net.FileListener(file)
	ok(u.t, errors.Join(readErr, err, file.Close(), cache.Close()))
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

func TestNoRequestWhileDockerStarts(t *testing.T) {
	kerneltest.RequireRoot(t)
	systemdSays := func(state string) func(socketUnit) {
		return func(u socketUnit) {
			directory := u.t.TempDir()
			script := "#!/bin/sh\nread pid </run/docker.pid; echo Type=notify; echo MainPID=$pid; echo SubState=" + state
			ok(u.t, errors.Join(os.MkdirAll("/run/systemd/system", 0o755), os.WriteFile(directory+"/systemctl", []byte(script), 0o700)))
			u.t.Cleanup(func() { ok(u.t, os.RemoveAll("/run/systemd")) })
			u.t.Setenv("PATH", directory)
		}
	}
	for name, c := range map[string]struct{ begin, finish func(socketUnit) }{
		"with systemd": {systemdSays("start"), systemdSays("running")},
		"without": {
			func(u socketUnit) { ok(u.t, os.Rename(u.cache, u.cache+".other")) },
			func(u socketUnit) { ok(u.t, os.Rename(u.cache+".other", u.cache)) },
		},
	} {
		t.Run(name, func(t *testing.T) {
			unit, client := newSocketUnit(t), dockerapi.New(unitSocket)
			unit.start(http.NotFoundHandler())
			c.begin(unit)
			result := make(chan error, 1)
			ctx, cancel := context.WithTimeout(t.Context(), kerneltest.Limit)
			defer cancel()
			go func() { _, err := dockerapi.Get[struct{}](ctx, client, "/info"); result <- err }()
			select {
			case err := <-result:
				t.Fatalf("a request has not waited: %v", err)
			case <-time.After(150 * time.Millisecond):
			}
			c.finish(unit)
			if err := <-result; !errors.Is(err, dockerapi.ErrNotFound) {
				t.Errorf("after the start: %v", err)
			}
		})
	}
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

package docker

import (
	"errors"
	"net"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// The daemon must not connect to a stopped Docker, because that would start it again. The test keeps Docker's socket open,
// as docker.socket does, and watches for waiting connections.
func TestDockerStaysStopped(t *testing.T) {
	kerneltest.NeedLong(t)
	const path = "/run/docker.sock" // in the private /run of kerneltest.Main
	s := newFirewallSite(t)
	var listener *net.UnixListener
	ok(t, kerneltest.Do(s.Host, func() (err error) {
		listener, err = net.ListenUnix("unix", &net.UnixAddr{Name: path})
		return err
	}))
	socket, err := listener.File()
	ok(t, err)
	defer func() { ok(t, listener.Close()); ok(t, socket.Close()) }()
	ok(t, os.Symlink(path, s.folder+"/d.sock"))
	start := func(flags ...string) {
		cmd := exec.Command("sh", append([]string{"-c", `LISTEN_FDS=1 LISTEN_PID=$$ exec "$0" "$@"`, s.daemon}, s.engineFlags("fd://", flags...)...)...)
		cmd.ExtraFiles = []*os.File{socket}
		s.engine = s.scratch.Start(t, "dockerd", cmd)
	}
	descriptor := int32(socket.Fd()) // only once, because Fd makes the socket blocking, also for dockerd
	wantNoConnection := func(when string) {
		for range kerneltest.Poll(3 * time.Second) { // the daemon tries again after 2 s
			if n, _ := unix.Poll([]unix.PollFd{{Fd: descriptor, Events: unix.POLLIN}}, 0); n > 0 {
				t.Fatalf("%s, a connection starts Docker", when)
			}
		}
	}
	s.startDaemon("--no-default-network", "--plugin", "cluster")
	start()
	s.dockerDo("version")
	s.publish()
	for _, mode := range []string{"without live-restore", "with live-restore"} {
		s.await("the service", func() error { _, err := get(s.Neighbor, servicePort); return err })
		log := s.engine.Log
		s.end(&s.engine, syscall.SIGTERM)
		if strings.Contains(log.String(), "Error shutting down http server") {
			t.Errorf("%s, Docker has waited in vain for a client to leave", mode)
		}
		wantNoConnection("after a stop " + mode)
		s.end(&s.dnetd, syscall.SIGTERM)
		s.startDaemon("--no-default-network", "--plugin", "cluster")
		ok(t, s.says(" checks, ", "doctor"))
		s.sh(s.Host, s.dnet+" setup docker --dry-run")
		wantNoConnection("after a restart of the daemon " + mode)
		resume := s.stallStart()
		defer resume()
		start("--live-restore")
		s.await("Docker's containers", func() error {
			if !strings.Contains(s.engine.Log.String(), "Loading containers: done") {
				return errors.New("they are still starting")
			}
			return nil
		})
		wantNoConnection("during a start")
		time.AfterFunc(time.Second, resume)
		s.end(&s.engine, syscall.SIGTERM)
		wantNoConnection("after a stop during a start")
		start("--live-restore")
		s.await("the service, with no other client of Docker", func() error { _, err := get(s.Neighbor, servicePort); return err })
		s.dockerDo("version")
	}
	s.dockerDo("rename", "www", "renamed")
	s.await("the daemon to follow Docker again", func() error { return s.says("renamed", "ps") })
	s.removeAll()
}

package docker

import (
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// TestSetupLeavesDockerStopped checks that setup does not connect to a stopped Docker. It counts the requests at a fake
// docker.socket, and replaces the programs with scripts.
func TestSetupLeavesDockerStopped(t *testing.T) {
	s := newFirewallSite(t)
	socket, programs := "/run/docker.sock", t.TempDir() // the test binary has a /run of its own
	var listener net.Listener
	ok(t, kerneltest.Do(s.Host, func() (err error) { listener, err = net.Listen("unix", socket); return err }))
	defer listener.Close() //nolint:errcheck // nothing is written
	var requests atomic.Int32
	go http.Serve(listener, http.HandlerFunc(func(http.ResponseWriter, *http.Request) { requests.Add(1) })) //nolint:errcheck // it ends with the listener
	s.sh(s.Host, "cd "+programs+`
		printf '#!/bin/sh\necho --ip-forward-no-drop; read line; true\n' >dockerd
		printf '#!/bin/sh\necho "iptables-restore v1.8.9 (legacy)"\n' >iptables-restore
		mkdir buildkit; touch -d yesterday buildkit/cache.db
		chmod +x dockerd iptables-restore`)
	setUp := func(state string, asks bool) {
		t.Helper()
		setup := exec.Command(s.dnet, "setup", "docker", "--dry-run")
		setup.Env = append(setup.Environ(), "DOCKER_HOST=unix://"+socket, "PATH="+programs+":"+os.Getenv("PATH"))
		var out []byte
		err := kerneltest.Do(s.Host, func() (err error) { out, err = setup.CombinedOutput(); return err })
		if count := requests.Swap(0); err != nil || (count > 0) != asks || !strings.Contains(string(out), "+ ip6_tables") {
			t.Errorf("Docker is %s, and gets %d requests: %v\n%s", state, count, err, out)
		}
	}
	setUp("stopped", false)

	passed, err := listener.(*net.UnixListener).File()
	ok(t, err)
	defer passed.Close()                                   //nolint:errcheck // nothing is written
	cache, err := os.Open(programs + "/buildkit/cache.db") // a dockerd without it is still starting
	ok(t, err)
	defer cache.Close() //nolint:errcheck // nothing is written
	for state, files := range map[string][]*os.File{"stopping": nil, "running": {passed, cache}} {
		dockerd := exec.Command(filepath.Join(programs, "dockerd"))
		dockerd.ExtraFiles = files
		input, err := dockerd.StdinPipe()
		ok(t, err)
		ok(t, kerneltest.Do(s.Host, dockerd.Start))
		ok(t, syscall.SetNonblock(int(passed.Fd()), true)) // passing a socket makes it blocking, and Close would wait for Accept
		setUp(state, files != nil)
		ok(t, input.Close())
		ok(t, dockerd.Wait())
	}
}

package dnet

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
)

// installOtherWireGuard returns a directory with the daemon's programs, whose dnet-wireguard has another content.
func installOtherWireGuard(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	for _, name := range []string{"dnet", "dnetd", "dnet-wireguard"} {
		content := fixture.Must[[]byte](t)(os.ReadFile(filepath.Join(filepath.Dir(program(t)), name)))
		fixture.OK(t, os.WriteFile(filepath.Join(dir, name), append(content, 0), 0o700))
	}
	return dir
}

// The old dnet-wireguard carries the tunnel until the new daemon has opened its engine, and so outlives one that fails to.
func TestUpgradeReplacesWireGuardLast(t *testing.T) {
	beside(t, 2)
	p := newPair(t)
	one := p.both[0]
	ping := func() error { return kerneltest.PingWithin(p.keys[0], p.addresses[1][0], time.Second) }
	one.await("the other container", ping, one.daemon.log)
	link := encryptingLink(t, one)
	old := encrypting(t, link) // 0 if the kernel has WireGuard, whose tunnel must stay up too

	one.stop(syscall.SIGTERM)
	upgraded, settings := installOtherWireGuard(t), one.settings
	one.prepare = func(cmd *exec.Cmd) { // a daemon looks for helpers in its own network namespace, and needs its own /proc for that
		inside := exec.Command("nsenter", "--net="+one.host, "unshare", "--mount-proc", "--propagation=slave", filepath.Join(upgraded, "dnet"))
		cmd.Path, cmd.Args = inside.Path, append(inside.Args, cmd.Args[1:]...)
	}

	one.settings = "defaultnetworkoptions = [\"bridge=com.docker.network.driver.mtu=none\"]\n" + settings // only the engine refuses it
	failing := one.run()
	one.await("the daemon's refusal", func() error {
		if !strings.Contains(failing.log.String(), "driver.mtu") {
			return errors.New("it has not refused the option")
		}
		return nil
	}, failing.log)
	if now := encrypting(t, link); now != old {
		t.Fatalf("a daemon without an engine has replaced dnet-wireguard %d by %d", old, now)
	}
	one.await("the other container, without a daemon", ping, failing.log)
	_ = failing.Stop(syscall.SIGKILL) // it has failed

	one.settings = settings
	one.start()
	if now := encrypting(t, link); old != 0 && (now == old || now == 0) {
		t.Errorf("after the upgrade, dnet-wireguard is process %d, and was %d", now, old)
	}
	one.await("the other container, after the upgrade", ping, one.daemon.log)
	if log := one.daemon.log.String(); strings.Contains(log, "another program changed") {
		t.Errorf("the daemon blames another program:\n%s", log)
	}
}

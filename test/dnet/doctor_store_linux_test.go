package dnet

import (
	"strings"
	"syscall"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

func TestDoctorRightAfterRestart(t *testing.T) {
	kerneltest.NeedLong(t)
	one := newCluster(t, 1)[0]
	one.stop(syscall.SIGTERM)
	one.start()
	if out, _ := one.try("doctor", "--all"); !strings.Contains(out, "ok       quorum:") || strings.Contains(out, "is unavailable") {
		t.Errorf("the only member is starting, and doctor says:\n%s", out)
	}
}

func TestDoctorRightAfterQuorumIsLost(t *testing.T) {
	kerneltest.NeedLong(t)
	hosts := newCluster(t, 3)
	hosts[0].says("3 of 3 etcd members", "doctor")
	defer hosts[0].stop(syscall.SIGKILL) // it could not leave
	for _, m := range hosts[1:] {
		m.powerOff()
	}
	if out, _ := hosts[0].try("doctor"); !strings.Contains(out, "this host has no quorum") || strings.Contains(out, "a firewall drops") || strings.Contains(out, "disk hangs") {
		t.Errorf("the other members are gone, and doctor says:\n%s", out)
	}
}

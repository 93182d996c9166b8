package engine

import (
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// A container on an overlay network has the same address after each restart, although another host must acknowledge
// each release, and although a lower address is free.
func TestRestartKeepsOverlayAddress(t *testing.T) {
	kerneltest.NeedLong(t)
	s := newDNSSite(t)
	s.box("lower", "--network", "app")
	s.box("steady", "--network", "app")
	s.dockerDo("rm", "--force", "lower")
	want := s.addressOf("steady", "app")
	for range 3 {
		s.dockerDo("restart", "-t", "0", "steady")
		if got := s.addressOf("steady", "app"); got != want {
			t.Errorf("after a restart the address is %s, want %s", got, want)
		}
		s.awaitLabels("steady")
	}
}

package docker

import (
	"os/exec"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

func TestDoctorFindsNarrowPathOfDockerContainers(t *testing.T) {
	kerneltest.NeedLong(t)
	s := newDNSSite(t)
	s.box("near", "--network", "app")
	s.ping("near", s.far["app"])
	const rule = "table inet narrow { chain in { type filter hook prerouting priority -400; iifname " + kerneltest.LanLink + " meta l4proto udp meta length > 1400 drop; }; }"
	ok(t, kerneltest.Do(s.Host, exec.Command("nft", rule).Run))
	s.await("doctor's finding", func() error { return s.says(`in network "app" small packets reach the host`, "doctor") })
}

package systemd

import (
	"strings"
	"testing"
)

// TestUpgradeFromLaptop upgrades three etcd members of the previous release with dnet cluster upgrade. The daemon of the
// second host does not start at first.
func TestUpgradeFromLaptop(t *testing.T) {
	c := newCluster(t, "LIBNETWORK_PREVIOUS_DEB", "docker", "docker", "docker")
	c.installSSH(t)
	for _, h := range c.hosts {
		h.Run(t, "dpkg --install libnetwork-dnet_test.deb")
	}
	first, second, third := c.hosts[0], c.hosts[1], c.hosts[2]
	join := first.Run(t, "dnet cluster init 2>/dev/null")
	second.Run(t, join)
	third.Run(t, join)
	c.awaitMembers(t)
	first.Run(t, "dnet network create --driver overlay app; dnet cluster wait")
	first.Await(t, `[ "$(dnet cluster ls --format '{{.Status}}' | xargs)" = "up up up" ]`)

	own := c.newLaptop(t, 5)
	install, _ := readmeSetup(t)
	own.run(t, install)
	wantDaemon := func(h *host, variable string) {
		t.Helper()
		if got, want := h.Run(t, "dnet version --format '{{.Daemon}}'"), versionOf(t, variable); got != want {
			t.Fatalf("%s runs %s, want %s", h.name, got, want)
		}
	}

	out, _ := own.try("dnet --host ssh://host1 cluster add --package bin")
	_, advice, _ := strings.Cut(out, "to upgrade it, run: ")
	advice, _, _ = strings.Cut(advice, "\n")
	t.Log(own.run(t, advice))
	wantDaemon(first, "LIBNETWORK_DEB")

	const (
		fault   = "/etc/systemd/system/dnet.service.d/fault.conf"
		upgrade = "dnet cluster upgrade --package bin host1 host2 host3"
	)
	second.Run(t, `mkdir -p $(dirname `+fault+`); printf '[Service]\nExecStartPre=/bin/false\n' >`+fault)
	if out, err := own.try(upgrade); err == nil || !strings.Contains(out, "this run has not changed host3") {
		t.Fatalf("with a daemon that does not start: %v\n%s", err, out)
	}
	wantDaemon(third, "LIBNETWORK_PREVIOUS_DEB")

	second.Run(t, "rm "+fault)
	t.Log(own.run(t, upgrade))
	for _, h := range c.hosts {
		wantDaemon(h, "LIBNETWORK_DEB")
	}

	before := c.processes(t)
	if out := own.run(t, upgrade); strings.Count(out, "nothing to change") != 3 || c.processes(t) != before {
		t.Errorf("another run has changed something:\n%s", out)
	}
}

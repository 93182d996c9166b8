package deploy

import (
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// TestPsNamesFaults checks the notes of ps that depend on what real Docker and Compose report.
func TestPsNamesFaults(t *testing.T) {
	kerneltest.NeedLong(t)
	f := newFleet(t, 2)
	image(t, f[0], "box", "one")
	p := project{f, t, "faults"}
	p.place("host1", "host2 vpn web crash")
	wantNoNotes := func() {
		t.Helper()
		if out := p.run("dnet compose ps"); strings.Contains(out, "note:") || strings.Contains(out, "warning") {
			t.Errorf("without a fault, ps prints:\n%s", out)
		}
	}

	p.run("echo SECRET=1 >.env; dnet compose up")
	wantNoNotes()
	p.run("mv .env env; dnet compose ps; mv env .env", "SECRET", "variable is not set", "faults/.env is missing")

	f[1].Run(t, "docker restart faults-vpn-1")
	p.fails("dnet compose exec -T web ip link show eth0")
	p.run("dnet compose ps", `container "faults-web-1" on host2 has no network`, "run: dnet compose restart web")
	p.run("dnet compose restart web; dnet compose exec -T web ip link show eth0")
	wantNoNotes()

	// Most of the time the container is running, and the last line of its log is "starting".
	p.run("dnet compose up --wait=false crash")
	f[1].Run(t, `timeout 60 sh -c 'until [ "$(docker inspect --format {{.RestartCount}} faults-crash-1)" != 0 ]; do sleep 0.2; done'`)
	for range 3 {
		p.run("dnet compose ps crash", `its last output was "cannot read the key"`)
	}

	f[1].Run(t, "nft 'table inet cut { chain input { type filter hook input priority -10; udp dport 4786-4787 drop; }; }'")
	p.run(`timeout 120 sh -c 'until dnet cluster ls | grep host2 | grep -qw down; do sleep 1; done'; dnet compose ps`,
		"host2 is down in the cluster")
}

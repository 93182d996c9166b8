package deploy

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// TestUpdateWithReusedPorts updates a service whose clients have few source ports, as a busy proxy has. Docker deletes a stopped
// container's conntrack entries, and must not hit the new connections that have taken their place.
func TestUpdateWithReusedPorts(t *testing.T) {
	kerneltest.NeedLong(t)

	const clientsPerHost, updates = 8, 4

	p := project{newFleet(t, 2), t, "site"}
	image(t, p.fleet[0], "box", "one")
	p.place("host1 web db", "host2 web")
	p.run("dnet compose up")

	const portRange = "/proc/sys/net/ipv4/ip_local_port_range" // of the test's own network namespace
	usual, err := os.ReadFile(portRange)
	check(t, err)
	check(t, os.WriteFile(portRange, []byte("40000 42999"), 0))
	t.Cleanup(func() { check(t, os.WriteFile(portRange, usual, 0)) })

	checkDeletions := p.watchDeletions()
	script := fmt.Sprintf("for version in $(seq %d); do VERSION=v$version dnet compose up --yes web; done", updates)
	p.underLoad(8080, slices.Repeat(p.fleet, clientsPerHost), script)
	p.serves(p.fleet[0].Address(), 8080, fmt.Sprintf("v%d v%[1]d", updates))
	checkDeletions()
}

// watchDeletions records who deletes the conntrack entries of port 8080. The returned function fails the test if dnet has left
// any for Docker to delete. That shows the fault also when no request has the bad luck to be lost.
func (p project) watchDeletions() (verify func()) {
	for _, h := range p.fleet {
		h.Run(p.t, "conntrack --event --event-mask DESTROY --proto tcp --dport 8080 >/var/lib/deleted 2>&1 &")
	}

	return func() {
		p.t.Helper()
		p.each("grep -q USERSPACE /var/lib/deleted; grep -c progname=dockerd /var/lib/deleted || true", strings.Repeat("0|", len(p.fleet)-1)+"0")
	}
}

package why_test

import (
	"strings"
	"testing"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/diag/diagtest"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// The kernel knows a container's routing rules and the routes that it has changed itself. The records do not.
func TestSendersOwnRoutes(t *testing.T) {
	p := town(t)
	client, _ := p.Attach(t, p.Network, "client")
	kerneltest.Serve(t, p.LAN.Neighbor, "outside", portOutside)
	inside := func(script string) { diagtest.Shell(t, client.Namespace.Path, script) }
	wantOutcome(t, p, "client", "web", diagtest.PortWeb, httpapi.OutcomeArrives)

	inside(`ip link add vpn up type veth peer name vpn-end; ip link set vpn-end up
		ip route add default dev vpn table 7; ip rule add priority 10 not fwmark 7 lookup 7`)
	wantOutcome(t, p, "client", "web", diagtest.PortWeb, httpapi.OutcomeUnknown, `leads into link "vpn"`, "ip route show table all")

	inside("ip rule add priority 9 lookup main suppress_prefixlength 0")
	wantOutcome(t, p, "client", "web", diagtest.PortWeb, httpapi.OutcomeArrives)
	wantOutcome(t, p, "client", kerneltest.NeighborIPv4, portOutside, httpapi.OutcomeUnknown, `leads into link "vpn"`)

	inside("ip rule add priority 8 prohibit")
	for _, to := range []string{"web", kerneltest.NeighborIPv4} {
		wantOutcome(t, p, "client", to, diagtest.PortWeb, httpapi.OutcomeDropped, "it has no route to", "its networks give it one")
	}
}

// A test connection that fails is no evidence against the server.
func TestUnexplainedFailuresNameNoCause(t *testing.T) {
	p := town(t)
	client, _ := p.Attach(t, p.Network, "client")
	address := wantOutcome(t, p, "client", "web", diagtest.PortWeb, httpapi.OutcomeArrives).Address

	diagtest.Shell(t, client.Namespace.Path, "ip neighbour replace "+address+" lladdr 02:00:00:00:00:99 dev eth0")
	said := wantOutcome(t, p, "client", "web", diagtest.PortWeb, httpapi.OutcomeDropped, "times out", "no check has shown a cause")
	if strings.Contains(said.Next, "hangs") {
		t.Errorf("the advice blames the server: %s", said.Next)
	}

	// The trace cannot evaluate this rule. The server listens, so the outcome is not "nothing listens".
	diagtest.Shell(t, client.Namespace.Path, "ip neighbour delete "+address+` dev eth0
		nft 'table inet own { chain out { type filter hook output priority 0; numgen inc mod 2 <= 1 tcp dport 80 reject with tcp reset; }; }'`)
	wantOutcome(t, p, "client", "web", diagtest.PortWeb, httpapi.OutcomeDropped, "is refused", `chain "out"`)
}

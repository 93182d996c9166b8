package why_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/diag/diagtest"
	"github.com/docker/libnetwork/internal/diag/why"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
)

// A VPN that takes the host's replies keeps a published port from working, although the packet gets to the container.
func TestRepliesByAnotherLinkAreNoArrival(t *testing.T) {
	const client = "203.0.113.7"
	p := diagtest.NewHost(t)
	kerneltest.Serve(t, p.Engine.Key(p.Sandbox), "web", diagtest.PortWeb)
	diagtest.Shell(t, p.LAN.Neighbor, fmt.Sprintf(`ip address add %s/32 dev eth0
		ip route replace %s/32 dev eth0 src %[1]s`, client, kerneltest.HostIPv4))
	diagtest.Shell(t, p.Namespace, "ip route replace default via "+kerneltest.NeighborIPv4)

	want := func(arrives bool, limit time.Duration) {
		t.Helper()
		_, err := kerneltest.Ask(p.LAN.Neighbor, "tcp", fmt.Sprint(kerneltest.HostIPv4, ":", diagtest.PortPublished), limit)
		if (err == nil) != arrives {
			t.Fatalf("want a real connection: %t, got %v", arrives, err)
		}

		for _, from := range []string{"outside", client} {
			e := fixture.Must[httpapi.Explanation](t)(why.Explain(t.Context(), p.Options(), from, kerneltest.HostIPv4, diagtest.PortPublished, "tcp"))
			namesVPN := strings.Contains(fmt.Sprint(e.Steps), `by link "vpn"`)
			if (e.Outcome == httpapi.OutcomeArrives) != arrives || namesVPN == arrives {
				t.Errorf("a real connection arrives: %t; from %s, why says %+v", arrives, from, e)
			}
		}
	}
	want(true, kerneltest.Limit)

	diagtest.Shell(t, p.Namespace, `ip link add vpn up type veth peer name vpn-end; ip link set vpn-end up
		ip route add default dev vpn table 7; ip rule add priority 11 lookup 7; ip rule add priority 10 lookup main suppress_prefixlength 0`)
	want(false, 50*time.Millisecond)
}

func TestRepliesWithoutARouteAreNoArrival(t *testing.T) {
	p := diagtest.NewHost(t)
	kerneltest.Serve(t, p.Engine.Key(p.Sandbox), "web", diagtest.PortWeb)
	diagtest.Shell(t, p.Namespace, "ip route flush default")

	for from, arrives := range map[string]bool{"outside": false, "203.0.113.7": false, kerneltest.NeighborIPv4: true} {
		e := fixture.Must[httpapi.Explanation](t)(why.Explain(t.Context(), p.Options(), from, kerneltest.HostIPv4, diagtest.PortPublished, "tcp"))
		namesRoute := strings.Contains(fmt.Sprint(e.Steps), "route for the replies")
		if (e.Outcome == httpapi.OutcomeArrives) != arrives || namesRoute == arrives {
			t.Errorf("from %s, why says %+v", from, e)
		}
	}
}

func TestDiscardedRepliesAreNoMissingDefaultRoute(t *testing.T) {
	p := diagtest.NewHost(t)
	kerneltest.Serve(t, p.Engine.Key(p.Sandbox), "web", diagtest.PortWeb)
	diagtest.Shell(t, p.Namespace, "ip route replace default via "+kerneltest.NeighborIPv4+`
		ip route add blackhole 203.0.113.1; ip route add prohibit 203.0.113.2; ip rule add to 203.0.113.3 unreachable`)

	for client, kind := range map[string]string{"203.0.113.1": "blackhole", "203.0.113.2": "prohibit", "203.0.113.3": "unreachable"} {
		e := fixture.Must[httpapi.Explanation](t)(why.Explain(t.Context(), p.Options(), client, kerneltest.HostIPv4, diagtest.PortPublished, "tcp"))
		if e.Outcome == httpapi.OutcomeArrives || !strings.Contains(fmt.Sprint(e.Steps), kind) || strings.Contains(e.Next, "default route") {
			t.Errorf("with a %s route, why says %+v", kind, e)
		}
	}
}

package why_test

import (
	"errors"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/diag/diagtest"
	"github.com/docker/libnetwork/internal/diag/why"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/test/fixture"
)

// town is a machine with containers: web and db in network shop, where web publishes a
// port; lone in the internal network cell; and nowhere in none.
func town(t *testing.T) *diagtest.Host {
	t.Helper()
	p := diagtest.NewHost(t)
	p.Join(t, engine.Sandbox{ContainerID: "dbcontainer"}, engine.Endpoint{Name: "db", NetworkID: p.Network.ID, MyAliases: []string{"store"}})
	cell := p.CreateNetwork(t, engine.Network{Name: "cell", Internal: true})
	p.Attach(t, cell, "lone")
	fixture.Must[*engine.Sandbox](t)(p.Engine.CreateSandbox(t.Context(), engine.Sandbox{ContainerID: "nowhere"}))
	kerneltest.Serve(t, p.Sandbox.Namespace.Path, "web", diagtest.PortWeb)
	return p
}

func TestExplainWords(t *testing.T) {
	p := town(t)
	for _, c := range []struct {
		from, to string
		port     int
		protocol string
		allowed  bool
		words    string // in one of the steps
		rule     string // of one of the steps
	}{
		{"dbcontainer", "web", diagtest.PortWeb, "tcp", true, `answers "web" with`, "allow br-"},
		{"web", "store", 5432, "", true, "no process in it listens", ""},
		{"web", "DB", 5432, "udp", true, `answers "DB"`, ""},
		{"dbcontainer", "wbe", diagtest.PortWeb, "tcp", false, `no container on its networks is named "wbe"`, ""},
		{"dbcontainer", "lone", diagtest.PortWeb, "tcp", false, `is named "lone": that name is on network`, ""},
		{"host", "dbcont", 5432, "tcp", true, `container "dbcontainer" has the address`, ""},
		{"outside", "web", diagtest.PortWeb, "tcp", false, "sent to the container's own address", "inbound ipv4"},
		{"outside", "host", diagtest.PortPublished, "tcp", true, "published port", "publish tcp 0.0.0.0:8080"},
		{kerneltest.NeighborIPv6, "host", diagtest.PortPublished, "tcp", true, "published port", "publish tcp [::]:8080"},
		{"outside", "host", 22, "tcp", false, "no process listens", ""},
		{"host", "host", diagtest.PortPublished, "tcp", true, "host's loopback", "loopback br-"},
		{"web", "host", diagtest.PortPublished, "tcp", true, "returns to its source network", "hairpin"},
		{"lone", kerneltest.NeighborIPv4, 80, "tcp", false, "internal networks only", ""},
		{"lone", "host", 22, "tcp", false, "no process listens", ""},
		{"nowhere", kerneltest.NeighborIPv4, 80, "tcp", false, "it is not connected to any network", ""},
		{"web", kerneltest.NeighborIPv4, 80, "tcp", true, "is masqueraded", "masquerade"},
		{"web", "2001:db8:9::1", 80, "tcp", false, "no route to 2001:db8:9::1", ""},
		{"web", "203.0.113.9", 0, "icmp", true, "leaves the host through", ""},
		{"outside", "lone", 80, "tcp", false, "internal", "inbound ipv4"},
		{"web", "172.17.99.99", 80, "tcp", false, "no known container has the address", ""},
		{kerneltest.NeighborIPv4, "::1", 80, "tcp", false, "different IP families", ""},
		{"outside", "127.0.0.1", diagtest.PortPublished, "tcp", false, "can reach its loopback", ""},
		{"web", "127.0.0.1", 9, "tcp", true, "does not leave it", ""},
	} {
		said, err := why.Explain(t.Context(), p.Options(), c.from, c.to, c.port, c.protocol)
		fixture.OK(t, err)
		spoken := slices.ContainsFunc(said.Steps, func(s httpapi.Step) bool { return strings.Contains(s.What, c.words) })
		ruled := slices.ContainsFunc(said.Steps, func(s httpapi.Step) bool { return strings.Contains(s.Rule, c.rule) })
		if said.Allowed != c.allowed || !spoken || !ruled {
			t.Errorf("from %s to %s:%d: %v, want %v, the words %q and the rule %q:\n%s", c.from, c.to, c.port, said.Allowed, c.allowed, c.words, c.rule, diagtest.FormatSteps(said))
		}
		if !said.Allowed && said.Next == "" {
			t.Errorf("from %s to %s: dropped, and it does not say what to do:\n%s", c.from, c.to, diagtest.FormatSteps(said))
		}
		if last := said.Steps[len(said.Steps)-1]; !said.Allowed && last.Verdict != "drop" && said.Outcome != httpapi.OutcomeUnknown {
			t.Errorf("from %s to %s: dropped, and the last step is %+v", c.from, c.to, last)
		}
	}
}

// TestExplainService: the way to a service is that to one of its members.
func TestExplainService(t *testing.T) {
	p := town(t)
	ask := func(from, words string, outcome string) {
		t.Helper()
		said, err := why.Explain(t.Context(), p.Options(), from, "shop", diagtest.PortWeb, "tcp")
		fixture.OK(t, err)
		spoken := slices.ContainsFunc(said.Steps, func(s httpapi.Step) bool { return strings.Contains(s.What, words) })
		if !spoken || said.Outcome != outcome {
			t.Errorf("%s asks the service: %s, want %s and %q:\n%s", from, said.Outcome, outcome, words, diagtest.FormatSteps(said))
		}
	}
	_, err := p.Engine.CreateEndpoint(t.Context(), engine.Endpoint{Name: "shop", NetworkID: p.Network.ID, Balanced: true})
	fixture.OK(t, err)
	ask("dbcontainer", "it has no backends", httpapi.OutcomeDropped)
	p.Join(t, engine.Sandbox{ContainerID: "keeper"}, engine.Endpoint{Name: "keeper", NetworkID: p.Network.ID, Service: "shop"})
	ask("dbcontainer", `one of its backends, "keeper"`, httpapi.OutcomeUnheard)
}

// TestExplainOutcomes: what becomes of a packet in a word, and what to ask next.
func TestExplainOutcomes(t *testing.T) {
	p := town(t)
	p.Join(t, engine.Sandbox{ContainerID: "asker", DNS: []string{"203.0.113.53"}}, engine.Endpoint{Name: "asker", NetworkID: p.Network.ID})
	for _, c := range []struct {
		from, to      string
		port          int
		protocol      string
		outcome, next string
	}{
		{"dbcontainer", "web", diagtest.PortWeb, "tcp", httpapi.OutcomeArrives, ""},
		{"dbcontainer", "web", 5432, "tcp", httpapi.OutcomeUnheard, "-- ss -lntp"},
		{"outside", "host", 22, "tcp", httpapi.OutcomeUnheard, "dnet run --publish 22:PORT"},
		{"outside", "web", diagtest.PortWeb, "tcp", httpapi.OutcomeDropped, "dnet why outside host:8080"},
		{"asker", "example.com", 443, "tcp", httpapi.OutcomeUnknown, "dnet exec asker -- getent ahosts example.com"},
		{"lone", "example.com", 443, "tcp", httpapi.OutcomeDropped, "dnet network connect NETWORK lone"},
		{"lone", "192.0.2.2", 443, "tcp", httpapi.OutcomeDropped, "dnet network connect NETWORK lone"},
		{"dbcontainer", "172.17.99.99", 443, "tcp", httpapi.OutcomeDropped, "dnet ps"},
		{"outside", "dbcontainer", 5432, "tcp", httpapi.OutcomeDropped, "dnet run --publish 5432"},
	} {
		said, err := why.Explain(t.Context(), p.Options(), c.from, c.to, c.port, c.protocol)
		fixture.OK(t, err)
		if said.Outcome != c.outcome || !strings.Contains(said.Next, c.next) || (said.Next == "") != (c.next == "") {
			t.Errorf("from %s to %s:%d: %s, next %q; want %s, next %q", c.from, c.to, c.port, said.Outcome, said.Next, c.outcome, c.next)
		}
	}
}

func TestExplainRefuses(t *testing.T) {
	p := town(t)
	p.Attach(t, p.Network, "abc1")
	p.Attach(t, p.Network, "abc2")
	p.Attach(t, p.Network, "cafe01")
	fixture.Must[*engine.Endpoint](t)(p.Engine.CreateEndpoint(t.Context(), engine.Endpoint{Name: "cafe", NetworkID: p.Network.ID, Balanced: true}))
	for _, c := range []struct {
		from, to string
		port     int
		protocol string
		kind     cnm.Kind
	}{
		{"nobody", "web", 80, "tcp", cnm.NotFound},
		{"host", "nobody", 80, "tcp", cnm.NotFound},
		{"abc", "web", 80, "tcp", cnm.Invalid},
		{"host", "cafe", 80, "tcp", cnm.NotFound}, // a service's name is no prefix of a container's ID
		{"cafe", "web", 80, "tcp", cnm.NotFound},
		{"web", "", 80, "tcp", cnm.Invalid},
		{"web", "outside", 80, "tcp", cnm.Invalid},
		{"web", "db", 0, "tcp", cnm.Invalid},
		{"web", "db", 70000, "tcp", cnm.Invalid},
		{"web", "db", 80, "quic", cnm.Invalid},
		{"web", "db", 80, "icmp", cnm.Invalid},
		{"", "db", 80, "tcp", cnm.NotFound},
	} {
		if _, err := why.Explain(t.Context(), p.Options(), c.from, c.to, c.port, c.protocol); !errors.Is(err, c.kind) {
			t.Errorf("%+v: error %v, want kind %s", c, err, c.kind)
		}
	}
}

// Others have a say: their chains are named, and a host that does not forward is found out.
func TestExplainWhatIsNotOurs(t *testing.T) {
	p := town(t)
	said := func() httpapi.Explanation {
		return fixture.Must[httpapi.Explanation](t)(why.Explain(t.Context(), p.Options(), "outside", "host", diagtest.PortPublished, "tcp"))
	}
	diagtest.Shell(t, p.Namespace, "nft 'table inet operator { chain theirs { type filter hook forward priority 0; policy drop; }; }'")
	if text := diagtest.FormatSteps(said()); !strings.Contains(text, `chain "theirs"`) {
		t.Errorf("without the chain:\n%s", text)
	}
	fixture.OK(t, kerneltest.Do(p.Namespace, func() error { return os.WriteFile("/proc/sys/net/ipv4/ip_forward", []byte("0"), 0) }))
	if e := said(); e.Allowed || !strings.Contains(diagtest.FormatSteps(e), "IP forwarding is disabled") {
		t.Errorf("without forwarding:\n%s", diagtest.FormatSteps(e))
	}
}

// A published range is one intent, and a port of it keeps its number.
func TestExplainRange(t *testing.T) {
	p := diagtest.NewHost(t)
	var ports []engine.PortBinding
	for port := uint16(20000); port < 20100; port++ {
		ports = append(ports, diagtest.Binding(netstate.TCP, "", port, port))
	}
	_, ep := p.Attach(t, p.Network, "range", ports...)
	e := fixture.Must[httpapi.Explanation](t)(why.Explain(t.Context(), p.Options(), "outside", "host", 20042, "tcp"))
	if want := diagtest.Prefixes(ep)[0].Addr().String() + ":20042"; !e.Allowed || !strings.Contains(diagtest.FormatSteps(e), want) {
		t.Errorf("without %s:\n%s", want, diagtest.FormatSteps(e))
	}
	if e := fixture.Must[httpapi.Explanation](t)(why.Explain(t.Context(), p.Options(), "outside", "host", 20100, "tcp")); e.Allowed {
		t.Errorf("a port behind the range:\n%s", diagtest.FormatSteps(e))
	}
}

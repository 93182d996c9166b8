package dnet

import (
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// wantServed checks with both a real connection and dnet why that a client is served, or, if want is false, that it is not.
func (m *machine) wantServed(want bool, namespace, client, protocol, address string) {
	m.t.Helper()
	limit := 300 * time.Millisecond
	if want {
		limit = kerneltest.Limit
	}
	if answer, err := kerneltest.Ask(namespace, protocol, address, limit); (err == nil && answer != "") != want {
		m.t.Errorf("%s to %s/%s: %q, %v; want an answer: %t", client, address, protocol, answer, err, want)
	}
	if out, _ := m.try("why", "--format", "{{.Outcome}} {{.Steps}}", client, address+"/"+protocol); strings.HasPrefix(out, "arrives") != want {
		m.t.Errorf("why %s %s/%s: %s; want it to arrive: %t", client, address, protocol, out, want)
	}
}

func (m *machine) doctorSays(text string) {
	m.t.Helper()
	if out, _ := m.try("doctor"); !strings.Contains(out, text) {
		m.t.Errorf("doctor does not say %q:\n%s", text, out)
	}
}

func TestServiceProxyServesIPv6Clients(t *testing.T) {
	kerneltest.NeedLong(t)
	beside(t, 2)
	hosts := newCluster(t, 2)
	entry, back, client := hosts[0], hosts[1], outside(t, hosts[0])
	const client4, client6 = "192.0.2.50", "2001:db8::50"
	entry.dnet("network", "create", "--driver", "overlay", "app")
	entry.dnet("service", "create", "--publish", "8080:80", "--publish", "[::]:8080:80", "--publish", "[::]:8080:80/udp",
		"--publish", "[::]:8101-8200:1-100", "--publish", "[2001:db8::1]:8180:80", "--publish", "8082:80", "web.app")
	entry.settle()
	entry.wantServed(false, client, client6, "tcp", "[2001:db8::1]:8080")
	back.connect("app", "one", "--service", "web")
	kerneltest.Serve(t, back.dnet("sandbox", "key", "one"), "one", 80)
	served := func(atEntry, atBack bool) {
		t.Helper()
		back.settle()
		for _, protocol := range []string{"tcp", "udp"} {
			entry.wantServed(atEntry, client, client6, protocol, "[2001:db8::1]:8080")
			back.wantServed(atBack, client, client6, protocol, "[2001:db8::2]:8080")
		}
	}
	served(true, true)
	entry.wantServed(true, client, client4, "tcp", "192.0.2.1:8080")
	entry.wantServed(true, entry.host, "host", "tcp", "[::1]:8080")
	entry.wantServed(true, client, client6, "tcp", "[2001:db8::1]:8180")
	entry.wantServed(false, client, client4, "tcp", "192.0.2.1:8180")
	entry.wantServed(false, client, client6, "tcp", "[2001:db8::1]:8082")

	// Allowing the proxy's own address must not admit its clients. If the backend is on another host, that address must be
	// allowed in addition to the client.
	entry.dnet("policy", "create", "four.app", "--to", "name=one", "--from", "0.0.0.0/0")
	served(false, false)
	entry.dnet("policy", "create", "six.app", "--to", "name=one", "--from", client6)
	served(true, true)
	entry.dnet("policy", "rm", "four.app")
	served(false, true)
	back.wantServed(false, back.host, "host", "tcp", "[::1]:8080")
	entry.dnet("policy", "rm", "six.app")

	// On the gateway network, a second overlay network's policies apply too, and allow clients in addition to the first
	// one's.
	back.dnet("network", "create", "--driver", "overlay", "data")
	back.dnet("network", "connect", "data", "one")
	back.dnet("policy", "create", "four.data", "--to", "name=one", "--from", "0.0.0.0/0")
	served(false, false)
	back.dnet("policy", "create", "all.app", "--to", "name=one", "--from", "0.0.0.0/0", "--from", "::/0")
	served(true, true)
	back.dnet("policy", "rm", "all.app")
	back.dnet("policy", "rm", "four.data")

	// Only the backend's host knows this network.
	back.dnet("network", "create", "local")
	back.dnet("network", "connect", "local", "one")
	served(true, true)
	back.dnet("policy", "create", "four.local", "--to", "name=one", "--from", "0.0.0.0/0")
	served(false, false)
	entry.doctorSays("policies of its other networks")
	back.dnet("policy", "rm", "four.local")
	served(true, true)

	run(t, entry.host, "sh", "-ec", `ip -6 route replace default via `+client6+`
		nft 'table inet own { chain in { type filter hook input priority 0; tcp dport 8080 drop; }; }'`)
	entry.wantServed(false, client, client6, "tcp", "[2001:db8::1]:8080")
	entry.doctorSays("drops them before the userland proxy")

	// A backend with IPv6 needs no proxy, and sees the client.
	back.dnet("network", "create", "--ipv6", "dual")
	back.dnet("network", "connect", "dual", "one")
	back.settle()
	for _, address := range []string{"[2001:db8::1]:8080", "[2001:db8::2]:8180"} {
		if answer, err := kerneltest.Ask(client, "tcp", address, kerneltest.Limit); answer != "one "+client6 {
			t.Errorf("%s with an IPv6 backend: %q, %v", address, answer, err)
		}
	}
}

func TestServiceProxyOnOneHost(t *testing.T) {
	beside(t, 1)
	lan := kerneltest.NewLan(t)
	m := newMachine(t, lan.Host)
	m.arguments = []string{"--no-default-network"}
	m.start()
	m.dnet("network", "create", "net")
	m.refuse("no published port has an address", "service", "create", "--floating", "--publish", "[::]:8080:80", "web.net")
	m.connect("net", "one", "--service", "web", "--publish-service", "8080:80", "--publish-service", "[::]:8080:80")
	kerneltest.Serve(t, m.dnet("sandbox", "key", "one"), "one", 80)
	m.awaitAnswer(lan.Neighbor, kerneltest.HostIPv4+":8080")
	const port = "[" + kerneltest.HostIPv6 + "]:8080"
	m.wantServed(true, lan.Neighbor, kerneltest.NeighborIPv6, "tcp", port)
	m.dnet("policy", "create", "some.net", "--to", "name=one", "--from", "0.0.0.0/0", "--from", kerneltest.RemoteIPv6)
	m.wantServed(false, lan.Neighbor, kerneltest.NeighborIPv6, "tcp", port)
	m.wantServed(true, lan.Remote, kerneltest.RemoteIPv6, "tcp", port)

	run(t, m.host, "sysctl", "-qw", "net.ipv6.conf.all.disable_ipv6=1")
	m.connect("net", "two", "--service", "other", "--publish-service", "8081:80", "--publish-service", "[::]:8081:80")
	kerneltest.Serve(t, m.dnet("sandbox", "key", "two"), "two", 80)
	m.awaitAnswer(lan.Neighbor, kerneltest.HostIPv4+":8081")
}

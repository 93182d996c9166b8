package dnet

import (
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

func TestHostnameResolves(t *testing.T) {
	beside(t, 1)
	m := newMachine(t, kerneltest.NewNamespace(t))
	m.start()
	m.dnet("network", "create", "shop")
	m.connect("shop", "client")
	m.dnet("container", "create", "broker", "--hostname", "kafka-1")
	m.dnet("network", "connect", "shop", "broker")
	m.dnet("exec", "client", "--", "busybox", "ping", "-c", "1", "kafka-1")
	m.dnet("run", "--network", "shop", "--hostname", "kafka-2", "--", "busybox", "nslookup", "-type=a", "kafka-2.")
	m.says("warning: dnet run --network none means no network", "network", "create", "none")
}

func TestPeerDoesNotReachHost(t *testing.T) {
	beside(t, 1)
	m := newMachine(t, kerneltest.NewNamespace(t))
	client := kerneltest.NewNamespace(t)
	run(t, m.host, "sh", "-ec", "ip link add lan up type veth peer name lan netns $0; ip address add 192.0.2.1/24 dev lan", client)
	run(t, client, "sh", "-ec", "ip link set lan up; ip address add 192.0.2.2/24 dev lan")
	m.start()
	m.dnet("network", "create", "--ipv6", "--subnet", "172.30.0.0/24", "--subnet", "fd30::/64", "demo")
	m.backend("demo", "one")
	kerneltest.Serve(t, m.host, "host", 22)
	dns := laptop(t, client, "guestpeer", m.addPeer("guest", "--network", "demo", "--endpoint", "192.0.2.1"))
	m.reachesByName(client, dns, "web.demo", "one")
	for _, gateway := range []string{"172.30.0.1:22", "[fd30::1]:22"} {
		if answer, err := kerneltest.Ask(m.dnet("sandbox", "key", "one"), "tcp", gateway, kerneltest.Limit); !strings.HasPrefix(answer, "host") {
			t.Errorf("a container gets %q, %v from %s", answer, err, gateway)
		}
		if answer, err := kerneltest.Ask(client, "tcp", gateway, unanswered); err == nil {
			t.Errorf("the peer gets %q from %s", answer, gateway)
		}
		m.says("the host's own address", "why", "guest", gateway)
	}
}

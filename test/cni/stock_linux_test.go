package cni

import (
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// withLAN gives the machine the interface parent0, on a LAN whose router 198.51.100.1 also answers at 203.0.113.1. It returns
// the router's namespace.
func (m *machine) withLAN() string {
	m.t.Helper()
	router := kerneltest.NewNamespace(m.t)
	m.exec("ip", "link", "add", "parent0", "up", "type", "veth", "peer", "name", "eth0", "netns", router)
	m.t.Cleanup(func() { m.exec("ip", "link", "delete", "parent0") })
	run(m.t, router, "sh", "-ec", "ip address add 198.51.100.1/24 dev eth0; ip address add 203.0.113.1/32 dev lo; ip link set lo up; ip link set eth0 up")
	kerneltest.Serve(m.t, router, "router", 80)
	return router
}

func (m *machine) answers(from, address, name string) {
	m.t.Helper()
	if said, err := kerneltest.Ask(from, "tcp", address, kerneltest.Limit); err != nil || !strings.HasPrefix(said, name) {
		m.t.Errorf("%s says %q, want %q: %v", address, said, name, err)
	}
}

// Configurations for the reference plugins work with only the type changed, and the runtime gets a note for each ignored key.
func TestStockLists(t *testing.T) {
	kerneltest.NeedFeature(t, "macvlan")
	m := newMachine(t)
	m.withLAN()
	stock := func(name, subnet string, keys object) object {
		ipam := object{"type": "host-local", "ranges": [][]object{{{"subnet": subnet}}}, "routes": []object{{"dst": "0.0.0.0/0"}}}
		return with(object{"name": name, "subnet": nil, "ipam": ipam}, keys)
	}
	open := stock("open", "10.21.0.0/20", object{"bridge": "cni0", "isGateway": true, "ipMasq": true, "promiscMode": true, "forceAddress": true, "hairpinMode": false})
	server, client := m.container(), m.container()
	made := m.must(m.call("ADD", server, with(open, published(8080))))
	for _, key := range []string{"promiscMode", "forceAddress", "hairpinMode"} {
		if strings.Count(made.text, `note: dnet: network "open": key "`+key+`" is ignored`) != 1 {
			t.Errorf("want one note about %s:\n%s", key, made.text)
		}
	}
	kerneltest.Serve(t, server.netns, "server", 80)
	m.must(m.call("ADD", client, open))
	m.answers(client.netns, made.address(t, 0)+":80", "server")
	m.answers(server.netns, "10.21.0.1:8080", "server") // what the notes promise in place of promiscMode and hairpinMode

	apart := stock("apart", "10.22.0.0/20", object{"isGateway": true, "portIsolation": true})
	server, client = m.container(), m.container()
	address := m.must(m.call("ADD", server, apart)).address(t, 0) + ":80"
	kerneltest.Serve(t, server.netns, "server", 80)
	m.must(m.call("ADD", client, apart))
	m.answers(m.host, address, "server")
	if said, err := kerneltest.Ask(client.netns, "tcp", address, 300*time.Millisecond); err == nil {
		t.Errorf("an isolated port reaches another: %s", said)
	}

	// host-local takes the subnet's first address for the gateway.
	client = m.container()
	lan := stock("lan", "", object{"driver": "macvlan", "master": "parent0", "ipam": object{
		"type": "host-local", "subnet": "198.51.100.0/24", "rangeStart": "198.51.100.200", "rangeEnd": "198.51.100.216", "routes": []object{{"dst": "0.0.0.0/0"}},
	}})
	if got := m.must(m.call("ADD", client, lan)).address(t, 0); got != "198.51.100.200" {
		t.Errorf("the address is %s", got)
	}
	m.answers(client.netns, "203.0.113.1:80", "router")
	m.must(m.call("GC", key{}, lan))
	m.must(m.call("GC", key{}, apart))
	m.must(m.call("GC", key{}, open))
}

// A container on a macvlan network may list ports, as podman allows. They are published if it has a bridge network too,
// whichever network podman sets up first.
func TestNetavarkPortsOnLAN(t *testing.T) {
	kerneltest.NeedFeature(t, "macvlan")
	m := newMachine(t)
	router := m.withLAN()
	d := m.withDaemon()
	d.must("network", "create", "--driver", "macvlan", "-o", "parent=parent0", "--subnet", "198.51.100.0/24", "--gateway", "198.51.100.1", "lan")
	networks := make(map[string]object)
	for _, name := range []string{"lan", "web", "yard"} {
		networks[name] = m.must(m.netavark(m.podmanNetwork(name, nil), "create")).took
	}
	port := object{"container_port": 80, "host_port": 8080, "protocol": "tcp", "range": 1}
	for _, order := range [][]string{{"lan"}, {"lan", "web", "yard"}, {"web", "lan"}} {
		k := m.container()
		kerneltest.Serve(t, k.netns, "hole", 80)
		for _, k.ifname = range order {
			var options object
			if k.ifname == "lan" {
				options = object{"static_ips": []string{"198.51.100.53"}}
			}
			made := m.must(m.netavark(podmanContainer(k, "hole", networks[k.ifname], options, port), "setup", k.netns))
			if noted := strings.Contains(made.text, "ports are not published on a macvlan network"); noted != (k.ifname == "lan") {
				t.Errorf("%v, %s:\n%s", order, k.ifname, made.text)
			}
		}
		m.answers(router, "198.51.100.53:80", "hole")
		if len(order) > 1 {
			m.answers(m.host, "127.0.0.1:8080", "hole")
		}
		for _, k.ifname = range order {
			m.must(m.netavark(podmanContainer(k, "hole", networks[k.ifname], nil, port), "teardown", k.netns))
		}
	}
	d.must("network", "rm", "lan", "web", "yard")
}

// Each CNI configuration list with static IPAM must give its container the configured address on the LAN.
func TestStaticLists(t *testing.T) {
	kerneltest.NeedFeature(t, "macvlan")
	m := newMachine(t)
	router := m.withLAN()
	network := "hole"
	list := func(name, address string) object {
		return object{"name": name, "network": network, "subnet": nil, "driver": "macvlan", "master": "parent0", "ipam": object{
			"type": "static", "addresses": []object{{"address": address + "/24", "gateway": "198.51.100.1"}}, "routes": []object{{"dst": "0.0.0.0/0"}},
		}}
	}
	start := func(name, address string) {
		k := m.container()
		m.must(m.call("ADD", k, list(name, address)))
		if second := m.call("ADD", m.container(), list(name, address)); !strings.Contains(second.text, "is in use") {
			t.Errorf("a second container of list %s gets:\n%s", name, second.text)
		}
		m.must(m.call("DEL", k, list(name, address)))
		m.must(m.call("ADD", k, list(name, address)))
		kerneltest.Serve(t, k.netns, name, 80)
		m.answers(router, address+":80", name)
		m.answers(k.netns, "203.0.113.1:80", "router")
	}
	start("hole", "198.51.100.53")
	m.must(m.call("GC", key{}, list("hole", "")))

	network = "lan" // lists in one subnet share a network
	start("hole", "198.51.100.55")
	start("unbound", "198.51.100.54")
	m.must(m.call("GC", key{}, list("hole", "")))
	m.must(m.call("GC", key{}, list("unbound", "")))
}

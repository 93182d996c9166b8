package nodeport

import (
	"net/netip"
	"slices"
	"testing"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
)

// A client that may use one port of a backend must not reach another through the same host port of a second floating address.
func TestSharedPortIsFilteredOnce(t *testing.T) {
	office, target := netip.MustParsePrefix("203.0.113.0/24"), netip.MustParseAddr("172.18.0.2")
	n := &cnm.Network{ID: "n", Policies: []cnm.Policy{{From: []cnm.PolicyPeer{{Prefix: office}}, Ports: []cnm.PolicyPorts{{Protocol: 6, Port: 80, PortEnd: 81}}}}}
	v := cnm.NewRecords().View().With(&cnm.Change{Networks: []cnm.Pair[cnm.Network]{{Is: n}}})
	backend := member{endpoint: &cnm.Endpoint{NetworkID: n.ID}, targets: [2]netip.Addr{four: target}}
	at := func(address string, port uint16) service {
		binding := cnm.PortBinding{Protocol: 6, HostIP: netip.MustParseAddr(address), HostPort: 443, Port: port, Floating: true}
		return service{network: n, name: address, members: []member{backend}, ports: []cnm.PortBinding{binding}}
	}
	for second, want := range map[uint16][]netstate.IntentKind{81: {netstate.FilterClients, netstate.AllowClients}, 22: {netstate.FilterClients}} {
		ports, err := assignPorts(newContest([]service{at("192.0.2.100", 80), at("192.0.2.101", second)}))
		if err != nil || len(ports) != 2 {
			t.Fatalf("the publications are %v: %v", ports, err)
		}
		got := filters(v, ports)
		if !slices.EqualFunc(got, want, func(i netstate.Intent, kind netstate.IntentKind) bool { return i.Kind == kind }) {
			t.Errorf("ports 80 and %d have the filters %v", second, got)
		}
	}
}

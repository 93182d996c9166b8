package gossip

import (
	"encoding/hex"
	"net/netip"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cnm"
)

func same(t *testing.T, what string, got, want any) {
	t.Helper()
	if diff := cmp.Diff(want, got, cmpopts.EquateComparable(netip.Addr{}, netip.Prefix{}), cmpopts.EquateEmpty(), cmp.AllowUnexported(Peer{})); diff != "" {
		t.Errorf("%s: %s", what, diff)
	}
}

// The numbers of the fields are those of Docker's networking library: 1 address with the subnet's length, 2 MAC address, 3 host.
func TestPeerOnTheWire(t *testing.T) {
	text := func(s string) string { return hex.EncodeToString([]byte(s)) }
	want := "0a0c" + text("10.77.0.2/24") + "1211" + text("02:42:0a:4d:00:02") + "1a09" + text("192.0.2.1")
	p := Peer{IP: netip.MustParsePrefix("10.77.0.2/24"), MAC: [6]byte{2, 0x42, 10, 77, 0, 2}, Host: netip.MustParseAddr("192.0.2.1")}
	same(t, "written", hex.EncodeToString(p.Marshal()), want)
	got, err := UnmarshalPeer(p.Marshal())
	same(t, "read", got, p)
	if err != nil {
		t.Error(err)
	}
	for what, change := range map[string]func(*Peer){
		"no address": func(p *Peer) { p.IP = netip.Prefix{} }, "address of a group": func(p *Peer) { p.MAC[0] = 1 }, "no MAC address": func(p *Peer) { p.MAC = [6]byte{} },
		"a host that is this one": func(p *Peer) { p.Host = netip.MustParseAddr("127.0.0.1") },
	} {
		odd := p
		change(&odd)
		got, err := UnmarshalPeer(odd.Marshal())
		same(t, what, got, Peer{})
		if err != nil {
			t.Errorf("%s: %v", what, err)
		}
	}
	if _, err := UnmarshalPeer(p.Marshal()[:5]); err == nil {
		t.Error("half a record is read")
	}
}

// An address that has moved has two entries for a while, in any order.
func TestLatestPeerCounts(t *testing.T) {
	one, two := netip.MustParsePrefix("10.77.0.2/24"), netip.MustParsePrefix("10.77.0.3/24")
	all := map[string]Peer{"old": {IP: one, heard: 1}, "new": {IP: one, heard: 3}, "other": {IP: two, heard: 2}, "nowhere": {}}
	same(t, "both there", latest(all), map[string]Peer{"new": all["new"], "other": all["other"]})
	delete(all, "new")
	same(t, "the new one went first", latest(all), map[string]Peer{"old": all["old"], "other": all["other"]})
}

// What one host says of a task gives another host the service.
func TestServicesFollowFromTasks(t *testing.T) {
	address, virtual, host := netip.MustParseAddr("10.77.0.2"), netip.MustParseAddr("10.77.0.9"), netip.MustParseAddr("192.0.2.1")
	place := &cluster.RemoteEndpoint{
		Names: []string{"web.1.x", "web", "www", "0123456789ab"}, Addresses: []netip.Addr{address}, MAC: [6]byte{2, 0x42, 10, 77, 0, 2}, Host: host, Bits: 24,
		Task: &cnm.Task{Service: "web", ServiceID: "s1", VirtualIP: virtual, Aliases: []string{"www"}},
	}
	given := map[string]*cluster.RemoteEndpoint{"e1": place, "service": {Service: true, Names: []string{"own"}, Addresses: []netip.Addr{virtual}}}
	endpoints, leads := records(given)
	want := Endpoint{Name: "web.1.x", ServiceName: "web", ServiceID: "s1", VirtualIP: virtual, IP: address, Aliases: []string{"www"}, TaskAliases: []string{"0123456789ab"}}
	same(t, "endpoints", endpoints, map[string]Endpoint{"e1": want})
	same(t, "what leads there", leads, map[string]Peer{"e1": {IP: netip.PrefixFrom(address, 24), MAC: place.MAC, Host: host}})
	same(t, "names", want.names(), []string{"web.1.x", "0123456789ab", "web", "www"})

	services := make(map[string]*cluster.RemoteEndpoint)
	want.addService("n", services)
	Endpoint{ServiceName: "removed", ServiceID: "s3", Unmanaged: true}.addService("n", services)
	Endpoint{Name: "plain"}.addService("n", services)
	Endpoint{ServiceName: "listed", ServiceID: "s2"}.addService("n", services)
	listed := &cluster.RemoteEndpoint{NetworkID: "n", Name: "listed", Names: []string{"listed"}, Service: true, Task: &cnm.Task{Service: "listed", ServiceID: "s2"}}
	listed.RoundRobin = true
	same(t, "services", services, map[string]*cluster.RemoteEndpoint{
		"service-s1": {NetworkID: "n", Name: "web", Names: []string{"web", "www"}, Service: true, Addresses: []netip.Addr{virtual}, Task: place.Task}, "service-s2": listed,
	})

	place.Names, place.Withheld = []string{"web.1.x", "0123456789ab"}, map[string]string{"web": "disabled", "www": "disabled"}
	endpoints, _ = records(given)
	want.Disabled = true
	same(t, "a task that is being stopped", endpoints, map[string]Endpoint{"e1": want})
	same(t, "its names", want.names(), []string{"web.1.x", "0123456789ab"})
}

package overlay

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"net/netip"
	"slices"
	"testing"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/registry/providers"
)

// flooding is a driver whose networks have a tunnel that carries multicast.
type flooding struct{ cnm.Driver }

func (flooding) Plan(*cnm.Network) (cnm.Plan, error) { return cnm.Plan{Multicast: true}, nil }

func (flooding) Network(*cnm.Self, *cnm.Network) ([]netstate.Part, error) {
	return []netstate.Part{{Links: []netstate.Link{{Name: "vx", Kind: netstate.VXLAN, Master: "br"}}}}, nil
}

// The altered endpoints alone give the same changes as all, also while several have one address.
func TestAlteredEndpointsSuffice(t *testing.T) {
	f, n := New(Options{Drivers: &providers.Set{Drivers: map[string]cnm.Driver{"": flooding{}}}}), &cnm.Network{ID: "app", TunnelID: 5000}
	changes := func(was, is *cnm.Forwarding, some func(cnm.Remotes) map[string]*cnm.RemoteEndpoint) (out []string) {
		var parts [2][]netstate.Part
		for i, forwarding := range []*cnm.Forwarding{was, is} {
			part, err := f.entries(cnm.NewRecords().View(), n, forwarding, some(forwarding.Endpoints))
			if err != nil {
				t.Fatal(err)
			}
			parts[i] = []netstate.Part{part}
		}
		for _, c := range netstate.Diff(parts[0], parts[1]) {
			out = append(out, fmt.Sprint(c))
		}
		return out
	}
	all := func(all cnm.Remotes) map[string]*cnm.RemoteEndpoint { return maps.Collect(all.All()) }
	random, shortened := rand.New(rand.NewPCG(1, 2)), 0
	number := func(below int) byte { return byte(1 + random.IntN(below)) }
	was := derive(nil, &cnm.RemoteEndpoints{}, netip.Addr{}, false)
	for range 1000 {
		there := *was.Source
		for range number(2) {
			id, host := fmt.Sprint(number(12)), netip.AddrFrom4([4]byte{192, 0, 2, number(4)})
			there.Endpoints = there.Endpoints.Without(id)
			if number(3) > 1 {
				there.Endpoints = there.Endpoints.With(id, &cnm.RemoteEndpoint{
					Node: host.String(), MAC: netstate.MAC{2, 5: number(30)}, Host: host, Addresses: []netip.Addr{netip.AddrFrom4([4]byte{10, 0, 0, number(30)})},
				})
			}
		}
		if number(10) == 1 {
			there.Fenced = map[string]bool{fmt.Sprint("192.0.2.", number(8)): true}
		}
		is, fresh := derive(was, &there, netip.Addr{}, false), derive(nil, &there, netip.Addr{}, false)
		if !maps.Equal(all(is.Endpoints), all(fresh.Endpoints)) || !maps.Equal(is.Hosts, fresh.Hosts) {
			t.Fatalf("the record has %v on %v, and a fresh one %v on %v", all(is.Endpoints), is.Hosts, all(fresh.Endpoints), fresh.Hosts)
		}
		want := changes(was, is, all)
		got := changes(was, is, func(all cnm.Remotes) map[string]*cnm.RemoteEndpoint { return pick(all, is.Altered) })
		if !slices.Equal(got, want) {
			t.Fatalf("the changes are %q, want %q", got, want)
		}
		if len(want) > 0 && len(pick(is.Endpoints, is.Altered)) < is.Endpoints.Len() {
			shortened++
		}
		was = is
	}
	if shortened < 100 {
		t.Errorf("endpoints were left out of only %d differences", shortened)
	}
}

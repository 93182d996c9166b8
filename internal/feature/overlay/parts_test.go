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
	changes := func(was, is map[string]*cnm.Remote, some func(map[string]*cnm.Remote) map[string]*cnm.Remote) (out []string) {
		var parts [2][]netstate.Part
		for i, all := range []map[string]*cnm.Remote{was, is} {
			_, hosts := reachable(&cnm.Elsewhere{Endpoints: all}, netip.Addr.IsValid)
			part, err := f.entries(cnm.NewRecords().View(), n, &cnm.Forwarding{Endpoints: all, Hosts: hosts}, some(all))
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
	random, was, shortened := rand.New(rand.NewPCG(1, 2)), make(map[string]*cnm.Remote), 0
	number := func(below int) byte { return byte(1 + random.IntN(below)) }
	for range 1000 {
		is := maps.Clone(was)
		for range number(2) {
			id := fmt.Sprint(number(12))
			if delete(is, id); number(3) > 1 {
				is[id] = &cnm.Remote{
					MAC: netstate.MAC{2, 5: number(30)}, Host: netip.AddrFrom4([4]byte{192, 0, 2, number(4)}),
					Addresses: []netip.Addr{netip.AddrFrom4([4]byte{10, 0, 0, number(30)})},
				}
			}
		}
		want := changes(was, is, func(all map[string]*cnm.Remote) map[string]*cnm.Remote { return all })
		got := changes(was, is, func(all map[string]*cnm.Remote) map[string]*cnm.Remote { return pick(all, altered(was, is)) })
		if !slices.Equal(got, want) {
			t.Fatalf("the changes are %q, want %q", got, want)
		}
		if len(want) > 0 && len(pick(is, altered(was, is))) < len(is) {
			shortened++
		}
		was = is
	}
	if shortened < 100 {
		t.Errorf("endpoints were left out of only %d differences", shortened)
	}
}

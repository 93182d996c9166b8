package attach

import (
	"log/slog"
	"maps"
	"testing"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/registry/providers"
)

// bridged is a driver whose endpoints are ports of a bridge with the network's name. It checks the sources of those with a MAC address.
type bridged struct{ cnm.Driver }

func (bridged) Attach(_ *cnm.Self, n *cnm.Network, ep *cnm.Endpoint, _ *cnm.Sandbox) ([]netstate.Part, error) {
	part := netstate.Part{Owner: ep.Owner(), Links: []netstate.Link{{Name: ep.ID, Master: n.Name}}}
	if !ep.MAC.IsZero() {
		part.Intents = []netstate.Intent{{Kind: netstate.Sender, Link: ep.ID, MAC: ep.MAC}}
	}
	return []netstate.Part{part}, nil
}

func TestInterfacesOfAContainerShareOneAccount(t *testing.T) {
	log := slog.New(slog.DiscardHandler)
	f, records := New(nil, nil, &providers.Set{Drivers: map[string]cnm.Driver{"": bridged{}}}, Paths{}, log), core.New(nil, nil, log)
	change := &cnm.Change{
		Sandboxes: []cnm.Pair[cnm.Sandbox]{{Is: &cnm.Sandbox{ID: "app"}}, {Is: &cnm.Sandbox{ID: "balancer", Ingress: true}}},
		Endpoints: []cnm.Pair[cnm.Endpoint]{
			{Is: &cnm.Endpoint{ID: "one", NetworkID: "front", SandboxID: "app", MAC: netstate.MAC{2, 1}}},
			{Is: &cnm.Endpoint{ID: "two", NetworkID: "back", SandboxID: "app", MAC: netstate.MAC{2, 2}}},
			{Is: &cnm.Endpoint{ID: "unchecked", NetworkID: "back", SandboxID: "app"}},
			{Is: &cnm.Endpoint{ID: "mesh", NetworkID: "front", SandboxID: "balancer", MAC: netstate.MAC{2, 3}}},
		},
	}
	records.Learn(&cnm.Change{Networks: []cnm.Pair[cnm.Network]{{Is: &cnm.Network{ID: "front", Name: "front"}}, {Is: &cnm.Network{ID: "back", Name: "back"}}}})
	records.Learn(change)
	parts, err := f.Parts(records.View(), change)
	got := make(map[string]netstate.Intent)
	for _, part := range parts {
		for _, i := range part.Intents {
			if i.Kind == netstate.Count {
				got[part.Owner] = i
			}
		}
	}
	want := map[string]netstate.Intent{
		"endpoint/one": {Kind: netstate.Count, Link: "front", MAC: netstate.MAC{2, 1}, Account: netstate.AccountOf("app")},
		"endpoint/two": {Kind: netstate.Count, Link: "back", MAC: netstate.MAC{2, 2}, Account: netstate.AccountOf("app")},
	}
	if err != nil || !maps.Equal(got, want) {
		t.Errorf("got %v, want %v: %v", got, want, err)
	}
}

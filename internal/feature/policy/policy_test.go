package policy

import (
	"log/slog"
	"net/netip"
	"slices"
	"testing"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/feature/attach"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/registry/providers"
)

// bridged is a driver whose endpoints are ports of a bridge, with source checks.
type bridged struct{ cnm.Driver }

func (bridged) Attach(_ *cnm.Self, _ *cnm.Network, ep *cnm.Endpoint, _ *cnm.Sandbox) ([]netstate.Part, error) {
	return []netstate.Part{{
		Owner: ep.Owner(), Links: []netstate.Link{{Name: ep.ID, Kind: netstate.Veth, Master: "br0"}},
		Intents: []netstate.Intent{{Kind: netstate.Bound, Link: ep.ID}, {Kind: netstate.Sender, Link: ep.ID, Source: ep.IPv4.Addr()}},
	}}, nil
}

func TestPolicyRestrictsItsTargetsAndPermitsItsSources(t *testing.T) {
	log, drivers := slog.New(slog.DiscardHandler), &providers.Set{Drivers: map[string]cnm.Driver{"": bridged{}}}
	f, records := New(Options{Drivers: drivers, Attach: attach.New(nil, nil, drivers, attach.Paths{}, log), Log: log}), core.New(nil, nil, log)
	policy := cnm.Policy{Name: "db", Number: 7, To: map[string]string{"app": "db"}, From: []cnm.PolicyPeer{{Labels: map[string]string{"app": "web"}}}}
	change := &cnm.Change{Networks: []cnm.Pair[cnm.Network]{{Is: &cnm.Network{ID: "n", Name: "shop", Policies: []cnm.Policy{policy}}}}}
	for i, app := range []string{"db", "web", "other"} {
		change.Sandboxes = append(change.Sandboxes, cnm.Pair[cnm.Sandbox]{Is: &cnm.Sandbox{ID: app}})
		change.Endpoints = append(change.Endpoints, cnm.Pair[cnm.Endpoint]{Is: &cnm.Endpoint{
			ID: app, Name: app, NetworkID: "n", SandboxID: app, Labels: map[string]string{"app": app},
			IPv4: netip.PrefixFrom(netip.AddrFrom4([4]byte{10, 0, 0, byte(i + 2)}), 24),
		}})
	}
	records.Learn(change)
	parts, err := f.Parts(records.View(), change)
	var got []string
	for _, part := range parts {
		for _, i := range part.Intents {
			if i.PolicyNumber == policy.Number && i.Kind == netstate.Restrict {
				got = append(got, "restrict "+i.Link)
			} else if i.PolicyNumber == policy.Number && i.Kind == netstate.Permit {
				got = append(got, "permit "+i.Source.String())
			}
		}
	}
	if want := []string{"restrict db", "permit 10.0.0.3"}; err != nil || !slices.Equal(got, want) {
		t.Errorf("got %q, want %q: %v", got, want, err)
	}
}

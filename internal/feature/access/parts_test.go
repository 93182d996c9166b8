package access

import (
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/feature/attach"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/registry/providers"
)

// narrow is a driver whose links have an MTU of 1400.
type narrow struct{ cnm.Driver }

func (narrow) Attach(_ *cnm.Self, _ *cnm.Network, ep *cnm.Endpoint, _ *cnm.Sandbox) ([]netstate.Part, error) {
	return []netstate.Part{{Owner: ep.Owner(), Links: []netstate.Link{{Name: ep.ID, MTU: 1400}}}}, nil
}

func TestHostRoutesOnlyItsNetworksToTheAccessSandbox(t *testing.T) {
	log := slog.New(slog.DiscardHandler)
	records, drivers := core.New(nil, nil, log), &providers.Set{Drivers: map[string]cnm.Driver{"": narrow{}}}
	f := New(Options{Core: records, Attach: attach.New(nil, nil, drivers, attach.Paths{}, log)})
	subnet := func(text string) []cnm.Subnet {
		return []cnm.Subnet{{Pool: cnm.Pool{Prefix: netip.MustParsePrefix(text)}}}
	}
	sb := &cnm.Sandbox{ID: strings.Repeat("a", 64), Access: cnm.Access{Kind: cnm.AccessHost}, Namespace: cnm.Namespace{Path: "/ns"}}
	change := &cnm.Change{
		Networks: []cnm.Pair[cnm.Network]{
			{Is: &cnm.Network{ID: "open", Name: "open", EnableIPv6: true, Subnets4: subnet("10.1.0.0/24"), Subnets6: subnet("fd00:1::/64")}},
			{Is: &cnm.Network{ID: "closed", Name: "closed", Subnets4: subnet("10.2.0.0/24")}},
		},
		Sandboxes: []cnm.Pair[cnm.Sandbox]{{Is: sb}},
		Endpoints: []cnm.Pair[cnm.Endpoint]{{Is: &cnm.Endpoint{ID: "e", NetworkID: "open", SandboxID: sb.ID}}},
	}
	records.Learn(change)
	parts, err := f.Parts(records.View(), change)
	i := slices.IndexFunc(parts, func(p netstate.Part) bool { return p.Namespace == "" })
	if err != nil || i < 0 {
		t.Fatalf("the host has no part in %v: %v", parts, err)
	}
	var got []string
	for _, route := range parts[i].Routes {
		got = append(got, route.Destination.String())
	}
	if want := []string{"10.1.0.0/24", "fd00:1::/64"}; !slices.Equal(got, want) || parts[i].Links[0].MTU != 1400 {
		t.Errorf("the host routes %q with an MTU of %d, want %q with 1400", got, parts[i].Links[0].MTU, want)
	}
}

package publish

import (
	"errors"
	"log/slog"
	"net/netip"
	"slices"
	"testing"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/portmap"
	"github.com/docker/libnetwork/internal/registry/providers"
	"github.com/docker/libnetwork/internal/util/undo"
)

// forwarding is a driver that publishes each port on all IPv4 addresses.
type forwarding struct{ cnm.Driver }

func (forwarding) PortBindings(_ *cnm.Network, ep *cnm.Endpoint, asked cnm.PortBinding) ([]cnm.PortBinding, error) {
	asked.HostIP, asked.IP = netip.IPv4Unspecified(), ep.IPv4.Addr()
	return []cnm.PortBinding{asked}, nil
}

func (forwarding) Publications(_ *cnm.Network, ep *cnm.Endpoint) (out []netstate.Intent, _ error) {
	for _, b := range ep.Published {
		out = append(out, netstate.Intent{Kind: netstate.Publish, Target: b.IP, Port: b.HostPort})
	}
	return out, nil
}

func TestHostPortBelongsToOneEndpointUntilItLeaves(t *testing.T) {
	log := slog.New(slog.DiscardHandler)
	records, drivers := core.New(nil, nil, log), &providers.Set{Drivers: map[string]cnm.Driver{"": forwarding{}}}
	f := New(records.View(), portmap.New(kerneltest.NewFake().Ports(), log), drivers, false, log)
	defer f.Stop()
	records.Learn(&cnm.Change{Networks: []cnm.Pair[cnm.Network]{{Is: &cnm.Network{ID: "n", Name: "shop"}}}})
	address := netip.MustParsePrefix("10.0.0.2/24")
	join := func(name string) (*cnm.Change, error) {
		change := &cnm.Change{
			Sandboxes: []cnm.Pair[cnm.Sandbox]{{Is: &cnm.Sandbox{ID: name, ContainerID: name}}},
			Endpoints: []cnm.Pair[cnm.Endpoint]{{Is: &cnm.Endpoint{
				ID: name, Name: name, NetworkID: "n", SandboxID: name, IPv4: address,
				PortBindings: []cnm.PortBinding{{Protocol: uint8(netstate.TCP), Port: 80, HostPort: 8080}},
			}}},
		}
		err := f.Reserve(t.Context(), new(undo.Stack), records.View(), change)
		if err == nil {
			records.Learn(change)
			change.RunAfterPublish()
		}
		return change, err
	}
	change, err := join("web")
	if err != nil {
		t.Fatal(err)
	}
	parts, err := f.Parts(records.View(), change)
	want := []netstate.Intent{{Kind: netstate.Publish, Target: address.Addr(), Port: 8080}}
	if err != nil || len(parts) != 1 || parts[0].Owner != "endpoint/web" || !slices.Equal(parts[0].Intents, want) {
		t.Errorf("got %v, want %v: %v", parts, want, err)
	}
	if _, err := join("rival"); !errors.Is(err, cnm.Exists) {
		t.Errorf("a second endpoint with the host port: %v", err)
	}
	leave := &cnm.Change{Endpoints: []cnm.Pair[cnm.Endpoint]{{Was: records.View().Endpoint("web")}}}
	records.Learn(leave)
	f.Follow(t.Context(), records.View(), leave)
	if _, err := join("heir"); err != nil {
		t.Errorf("the host port of an endpoint that has left: %v", err)
	}
}

package floating

import (
	"errors"
	"log/slog"
	"net/netip"
	"testing"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/netstate"
)

// This host is on no segment, so only the other host in the view can take an address.
func TestAddressNeedsAHostOnItsSegment(t *testing.T) {
	log := slog.New(slog.DiscardHandler)
	host := kerneltest.NewFake()
	records := core.New(host, nil, log)
	f := New(Options{Core: records, Segments: host.Ports(), Log: log})
	other := cnm.Node{ID: "2", Name: "other-host", Address: netip.MustParseAddr("192.0.2.2"), Segments: []netip.Prefix{netip.MustParsePrefix("192.0.2.0/24")}}
	records.Learn(&cnm.Change{
		Networks: []cnm.Pair[cnm.Network]{{Is: &cnm.Network{ID: "cluster", Name: "cluster", Scope: cnm.Global}}, {Is: &cnm.Network{ID: "local", Name: "local"}}},
	})
	for name, test := range map[string]struct {
		network, address string
		hosts            []string
		worker           bool
		want             error
	}{
		"a free address":            {network: "cluster", address: "192.0.2.100"},
		"published on that host":    {network: "cluster", address: "192.0.2.100", hosts: []string{other.Name}},
		"published on another host": {network: "cluster", address: "192.0.2.100", hosts: []string{"third-host"}, want: cnm.Invalid},
		"the host's own address":    {network: "cluster", address: "192.0.2.2", want: cnm.Exists},
		"the broadcast address":     {network: "cluster", address: "192.0.2.255", want: cnm.Invalid},
		"another subnet":            {network: "cluster", address: "198.51.100.100", want: cnm.Invalid},
		"a local network":           {network: "local", address: "192.0.2.100", want: cnm.Invalid},
		"declared on a worker":      {network: "cluster", address: "192.0.2.100", worker: true, want: cnm.Forbidden},
	} {
		records.Learn(&cnm.Change{Cluster: &cnm.Cluster{Nodes: []cnm.Node{other}, Worker: test.worker}})
		service := &cnm.Endpoint{
			ID: "web", Name: "web", NetworkID: test.network, Balanced: true,
			IngressPorts: []cnm.PortBinding{{Protocol: uint8(netstate.TCP), Port: 80, HostPort: 80, HostIP: netip.MustParseAddr(test.address), Floating: true}},
		}
		service.IngressHosts = test.hosts
		if err := f.Reserve(t.Context(), nil, records.View(), &cnm.Change{Endpoints: []cnm.Pair[cnm.Endpoint]{{Is: service}}}); !errors.Is(err, test.want) {
			t.Errorf("%s: got %v, want %v", name, err, test.want)
		}
	}
}

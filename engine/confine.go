package engine

import (
	"cmp"
	"context"
	"net/netip"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	impl "github.com/docker/libnetwork/internal/engine"
)

// WithEgress gives the container an allow-list: on all its networks, it can connect only to these destinations. Without
// arguments, it allows nothing. Destinations are written as for [NewEgressPolicy], such as "pypi.org:443" or "name=db:5432".
//
// The container neither reaches nor resolves its neighbours unless the list names them. The destination "all" means the
// internet, without the host, the neighbours and private addresses. If a [Policy] selects the container too, a connection
// must pass both. AddContainer and Connect fail for a link that cannot be filtered, such as a macvlan.
func WithEgress(allow ...string) ContainerOption {
	return wrapContainerOption(impl.WithEgress(allow...))
}

// AllowList holds the only destinations that a container may connect to.
type AllowList struct{ Allow []Destination }

func exportAllowList(r *cnm.Policy) *AllowList {
	if r == nil {
		return nil
	}
	return &AllowList{convertAll(r.Egress.Allow, exportDestination)}
}

func importAllowList(list *AllowList) *cnm.Policy {
	if list == nil {
		return nil
	}
	return cnm.NewAllowList(convertAll(list.Allow, importDestination))
}

// WithBandwidth limits the bits per second that the container receives and sends in this network. Zero means no limit.
func WithBandwidth(receive, send uint64) EndpointOption {
	return wrapEndpointOption(impl.WithBandwidth(receive, send))
}

// SetEgress replaces the container's allow-list in one step, or gives it one; see [WithEgress]. It resets the open
// connections that the new list does not allow.
func (c *Container) SetEgress(ctx context.Context, allow ...string) error {
	return c.impl.SetEgress(ctx, allow...)
}

// Traffic counts what a container has received (Rx) and sent (Tx), including headers and denied packets.
type Traffic struct {
	RxBytes, RxPackets uint64
	TxBytes, TxPackets uint64
}

// Statistics returns the traffic of the container's current interfaces. Call it before Delete.
func (c *Container) Statistics(ctx context.Context) (Traffic, error) {
	s, err := c.impl.Statistics(ctx)
	return Traffic{RxBytes: s.RxBytes, RxPackets: s.RxPackets, TxBytes: s.TxBytes, TxPackets: s.TxPackets}, err
}

// Flow sums up a container's connections to one destination that got the same verdict.
type Flow struct {
	Name        string     // the DNS name that the container looked up, or the name of the container that it addressed
	Address     netip.Addr // the latest address; zero for a DNS lookup
	Protocol    uint8      // TCP, UDP or another IANA number; zero for a DNS lookup
	Port        uint16
	Denied      bool   // an allow-list or a policy has stopped the connections
	Count       uint64 // the number of connections or lookups
	First, Last time.Time
}

// String describes the flow, as in "pypi.org:443/tcp allowed" or "example.org (DNS) denied".
func (f Flow) String() string {
	return impl.DescribeFlow(cmp.Or(f.Name, f.Address.String()), f.Protocol, f.Port, f.Denied)
}

// Flows returns the connections that the container has opened or tried to open, and its denied DNS lookups, oldest first.
// Allowed connections are recorded only while the container has an allow-list. Flows also works after Delete, until newer
// flows displace these.
func (c *Container) Flows(ctx context.Context) ([]Flow, error) {
	found, err := c.impl.Flows(ctx)
	return convertAll(found, func(r impl.Flow) Flow {
		return Flow{
			Name: r.To.Name(), Address: r.To.Address, Protocol: uint8(r.Protocol), Port: r.Port, Denied: r.IsDenied(),
			Count: r.Count, First: r.First, Last: r.Last,
		}
	}), err
}

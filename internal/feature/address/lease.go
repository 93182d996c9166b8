package address

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/drivers/linkoption"
	"github.com/docker/libnetwork/internal/feature/event"
	"github.com/docker/libnetwork/internal/util/undo"
)

// maxClientID is the maximum length in bytes of a DHCP client ID after its type byte (RFC 2132 section 9.14).
const maxClientID = 254

// clientNames returns the name in an endpoint's DHCP client ID, and the host name for the server, which may be empty.
//
// A runtime's endpoint is named after an ID that changes when the container is recreated, so both are the container's
// name. If the runtime passes no name, or only one that is derived from the container's ID, the endpoint's name is as stable.
func clientNames(ep *cnm.Endpoint) (client, host string) {
	if !ep.Anonymous {
		return ep.Name, ep.Name
	}

	id := ep.Labels[cnm.LabelCNIContainer]
	name := cmp.Or(ep.Labels[cnm.LabelPodmanName], ep.Labels[cnm.LabelCNIName])
	chosenID, ofContainerd := strings.CutPrefix(id, "default-") // the user of ctr chooses the ID, and has no other name
	switch {
	case name == "" && ofContainerd:
		return ep.Name, cnm.NameOfContainer(chosenID)
	case name == "", name == cnm.NameOfContainer(chosenID) && name != chosenID:
		return ep.Name, name
	}
	return name, name
}

// clientID returns an endpoint's DHCP client ID. It depends on the names of the network and the container, so a
// re-created container gets the same address. A renamed one keeps its original ID.
func (f *Feature) clientID(v *cnm.View, n *cnm.Network, ep *cnm.Endpoint) string {
	name, _ := clientNames(ep)
	id := strings.Join([]string{n.Name, name, f.Host}, "/")
	if slices.ContainsFunc(v.EndpointsOf(n.ID), func(other *cnm.Endpoint) bool { return other.Lease != nil && other.Lease.ClientID == id }) {
		id = strings.Join([]string{n.Name, ep.Name, ep.ID}, "/")
	}
	if len(id) > maxClientID {
		id = fmt.Sprintf("%x", sha256.Sum256([]byte(id)))
	}
	return id
}

// leaseAddress leases an address for a new endpoint from the LAN's DHCP server. v shows the state after the change.
func (f *Feature) leaseAddress(ctx context.Context, u *undo.Stack, v *cnm.View, lender cnm.Lender, segment cnm.Segment, n *cnm.Network, ep *cnm.Endpoint) error {
	wanted := cnm.Lease{Segment: segment, ClientID: f.clientID(v, n, ep)}
	if want := ep.IPv4.Addr(); want.IsValid() {
		subnet := n.Subnets4[0].Pool.Prefix
		if !subnet.Contains(want) {
			return invalid("IP address %q: is not in subnet %s of the network", want, subnet)
		}
		wanted.Address = netip.PrefixFrom(want, subnet.Bits())
	}
	_, wanted.HostName = clientNames(ep)
	if !segment.OneMAC {
		if ep.MAC.IsZero() { // keep the MAC stable, for servers that ignore the client ID
			sum := sha256.Sum256([]byte(wanted.ClientID))
			ep.MAC = linkoption.Local(sum[:])
		}
		wanted.MAC = ep.MAC
	}
	lease, err := f.leases.again(ctx, lender, wanted)
	if err != nil {
		lease, err = lender.Lease(ctx, wanted)
	}
	if err != nil {
		return err
	}
	// If the lease is unusable, let it expire instead of releasing it: a release could end the lease of another endpoint
	// with the same address.
	if err := accept(v, n, ep, &lease); err != nil {
		return err
	}
	u.Push("release the lease", func(ctx context.Context) error { return lender.Return(ctx, lease) })
	return nil
}

// accept writes a DHCP lease into an endpoint's record. The endpoint gets the leased address, but keeps the network's
// subnet and gateway. accept returns an error if the address is not usable in that subnet, or if another container on
// this host already has the address.
func accept(v *cnm.View, n *cnm.Network, ep *cnm.Endpoint, lease *cnm.Lease) error {
	subnet, address := n.Subnets4[0], lease.Address.Addr()
	for _, other := range v.Endpoints() {
		if other.ID != ep.ID && other.Lease != nil && other.Lease.Segment == lease.Segment && other.IPv4.Addr() == address {
			return cnm.E("", cnm.Conflict, fmt.Errorf("address %s: DHCP server %s also leased it to endpoint %q; check that the server honours client ids", address, lease.Server, other.Name))
		}
	}
	if !subnet.Pool.Prefix.Contains(address) || address == subnet.Gateway.Addr() {
		return cnm.E("", cnm.Conflict, fmt.Errorf("address %s of DHCP server %s: not usable for containers in subnet %s with gateway %s; if the LAN was renumbered, re-create the network",
			lease.Address, lease.Server, subnet.Pool.Prefix, subnet.Gateway.Addr()))
	}
	ep.Published = slices.Clone(ep.Published) // copy before editing: the committed record shares the slice
	for i, port := range ep.Published {
		if port.IP == ep.IPv4.Addr() {
			ep.Published[i].IP = address
		}
	}
	ep.IPv4, ep.Pool4, ep.Lease = netip.PrefixFrom(address, subnet.Pool.Prefix.Bits()), subnet.Pool.ID, lease
	return nil
}

// rejoin renews an endpoint's DHCP lease when the endpoint joins a container, if the renewal is overdue. That can happen
// when no daemon was running to renew it.
func (f *Feature) rejoin(ctx context.Context, n *cnm.Network, p cnm.Pair[cnm.Endpoint]) error {
	if !cnm.Joins(p) || !p.Is.Lease.Due(f.now()) {
		return nil
	}
	lender, err := f.lender(n)
	if err != nil {
		return err
	}
	lease, err := f.renewed(ctx, lender, n, p.Is)
	if errors.Is(err, cnm.Timeout) && !p.Is.Lease.Ended(f.now()) {
		return nil // the address stays valid until the lease expires (RFC 2131 section 3.2)
	}
	if err != nil {
		return err
	}
	return accept(f.Core.View(), n, p.Is, &lease)
}

func (f *Feature) lender(n *cnm.Network) (cnm.Lender, error) {
	manager, _, err := f.Drivers.Manager(n.IPAM.Driver)
	if err != nil {
		return nil, err
	}
	lender, lends := manager.(cnm.Lender)
	if !lends {
		return nil, cnm.E("", cnm.Unsupported, fmt.Errorf("IPAM driver %q: this program has not linked it", n.IPAM.Driver))
	}
	return lender, nil
}

// renewed asks the DHCP server to renew an endpoint's lease, and returns the resulting lease. If the server refuses to
// renew the address, renewed requests a lease for any address instead. The error is Forbidden if that second request
// also fails, or yields an address that the network cannot use.
func (f *Feature) renewed(ctx context.Context, lender cnm.Lender, n *cnm.Network, ep *cnm.Endpoint) (cnm.Lease, error) {
	lease, err := lender.Lease(ctx, *ep.Lease)
	if !errors.Is(err, cnm.Forbidden) {
		return lease, err
	}
	if !ep.Lease.Ended(f.now()) { // do not report a lease again that was reported when it expired
		f.reportLease(n, ep, err.Error())
	}
	fresh := *ep.Lease
	fresh.Address, fresh.Server = netip.Prefix{}, netip.Addr{}
	lease, another := lender.Lease(ctx, fresh)
	if another == nil {
		another = accept(f.Core.View(), n, &cnm.Endpoint{ID: ep.ID}, &lease)
	}
	if another == nil {
		return lease, nil
	}
	return lease, cnm.E("", cnm.Forbidden, fmt.Errorf("%w; and there is no other: %w", err, another))
}

// reportLease logs a change in a lease's state, and emits an event for it.
func (f *Feature) reportLease(n *cnm.Network, ep *cnm.Endpoint, what string) {
	f.Log.Warn("DHCP lease", "endpoint", ep.Name, "network", n.Name, "what", what)
	f.Events.Add(event.Event{Type: event.Endpoint, Action: event.Lease, ID: ep.ID, Name: ep.Name, Network: n.Name, NetworkID: n.ID, SandboxID: ep.SandboxID, Detail: what})
}

// dropLease schedules the release of a deleted endpoint's lease, unless another endpoint has taken it over.
func (f *Feature) dropLease(v *cnm.View, ep *cnm.Endpoint) {
	if ep.Lease == nil || slices.ContainsFunc(v.EndpointsOf(ep.NetworkID), func(other *cnm.Endpoint) bool {
		return other.Lease != nil && other.Lease.ClientID == ep.Lease.ClientID
	}) {
		return
	}
	f.leases.linger(*ep.Lease, f.now())
}

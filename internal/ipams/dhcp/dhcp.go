// Package dhcp is the IPAM driver for networks that are part of the operator's LAN, where a DHCP server leases the
// addresses (RFC 2131).
//
// It stores nothing: the leases are in the endpoints' records.
package dhcp

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/netip"
	"strings"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/drivers/linkoption"
)

// Space is the address space of single-host networks. There is no global address space, since each host asks the DHCP
// server itself.
const Space = "lan"

// metaGateway is the key in a pool's metadata that holds its gateway.
const metaGateway = "com.docker.network.gateway"

// IPAM leases endpoint addresses from a DHCP server, and implements cnm.Lender. It is safe for concurrent use.
type IPAM struct{ sockets cnm.ClientSockets }

// New returns the DHCP IPAM driver.
func New(sockets cnm.ClientSockets) *IPAM { return &IPAM{sockets} }

// AddressSpaces implements cnm.IPAM. It returns Space for local networks, and no global address space.
func (*IPAM) AddressSpaces(context.Context) (local, global string, err error) { return Space, "", nil }

func refuse(format string, args ...any) error {
	return cnm.E(`IPAM driver "dhcp"`, cnm.Invalid, fmt.Errorf(format, args...))
}

// RequestPool implements cnm.IPAM. If no subnet is given, it takes the subnet and gateway from a server's first offer.
func (m *IPAM) RequestPool(ctx context.Context, r cnm.PoolRequest) (cnm.Pool, error) {
	switch {
	case r.IPv6 || r.Pool.Addr().Is6():
		return cnm.Pool{}, refuse("IPv6 subnet: DHCPv6 is not supported; disable IPv6")
	case r.AddressSpace != Space:
		return cnm.Pool{}, refuse("address space %q: only %q is supported, for single-host networks; create a network of local scope on each host", r.AddressSpace, Space)
	case r.SubPool.IsValid():
		return cnm.Pool{}, refuse("address range %q: the DHCP server chooses the addresses; set the range there", r.SubPool)
	case r.Segment.Link == "":
		return cnm.Pool{}, refuse(`the network is not on a LAN; use driver "macvlan" or "ipvlan" (in mode l2) with option parent, or "bridge" with the name of an existing bridge`)
	case r.Pool.IsValid() && !r.Pool.Addr().IsUnspecified():
		return pool(r.Pool), nil
	}
	// Send only a DHCPDISCOVER, to learn the subnet. Servers soon forget an offer that is not followed by a request.
	sum := sha256.Sum256([]byte(r.Segment.Link + " " + r.Holder))
	probe := cnm.Lease{Segment: r.Segment, ClientID: "dnet/" + r.Holder}
	if !r.Segment.OneMAC {
		probe.MAC = linkoption.Local(sum[:])
	}
	c, err := m.open(ctx, probe)
	if err != nil {
		return cnm.Pool{}, advise(err)
	}
	defer c.socket.Close() //nolint:errcheck // it only was to be read
	offer, err := c.discover(ctx, netip.Addr{}, false)
	if err != nil {
		return cnm.Pool{}, advise(err)
	}
	out := pool(offer.Address)
	if offer.Gateway.IsValid() {
		out.Meta = map[string]string{metaGateway: netip.PrefixFrom(offer.Gateway, offer.Address.Bits()).String()}
	}
	return out, nil
}

// advise wraps the error from a failed attempt to learn the subnet by DHCP. The new message tells the user to specify
// the subnet and gateway instead.
func advise(err error) error {
	return cnm.E(`IPAM driver "dhcp"`, cnm.KindOf(err), fmt.Errorf("learn the subnet: %w; or name it, with its gateway", err))
}

func pool(prefix netip.Prefix) cnm.Pool {
	return cnm.Pool{ID: Space + "/" + prefix.Masked().String(), Prefix: prefix.Masked()}
}

// ReleasePool implements cnm.IPAM. There is nothing to release.
func (*IPAM) ReleasePool(context.Context, string) error { return nil }

// RequestAddress implements cnm.IPAM for gateways only. It accepts any gateway address in the subnet, since the gateway
// is an existing router on the LAN. Endpoints use Lease instead.
func (*IPAM) RequestAddress(_ context.Context, r cnm.AddressRequest) (cnm.Address, error) {
	switch {
	case !r.Gateway:
		return cnm.Address{}, cnm.E(`IPAM driver "dhcp"`, cnm.Unsupported,
			errors.New("leases addresses for containers only, not for the host or as reservations; omit auxiliary addresses and the option host_shim"))
	case !r.Address.IsValid():
		return cnm.Address{}, nil
	}
	prefix, err := netip.ParsePrefix(strings.TrimPrefix(r.PoolID, Space+"/"))
	if err != nil || !prefix.Contains(r.Address) {
		return cnm.Address{}, refuse("gateway %q: is not in the subnet %q", r.Address, r.PoolID)
	}
	return cnm.Address{Prefix: netip.PrefixFrom(r.Address, prefix.Bits())}, nil
}

// ReleaseAddress implements cnm.IPAM. It does nothing; leases are released by Return.
func (*IPAM) ReleaseAddress(context.Context, string, netip.Addr) error { return nil }

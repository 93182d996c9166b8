package nft

import (
	"net/netip"
	"time"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/kernel/errno"
)

// This file implements netstate.Meter: it remembers the hosts that tunnels have lately sent to.

const (
	setRecipients = "recipients"
	// recipientTime is how long a host is remembered after the last frame to it.
	recipientTime = 30 * time.Second
	maxRecipients = 1 << 16
	// Offsets of the inner frame's destination and EtherType, behind the UDP and VXLAN headers (RFC 7348 section 5).
	innerDestination, innerType = 16, 28
)

func (f family) recipients() setShape {
	return setShape{name: setRecipients + f.suffix, key: types(f.addressType()), learned: maxRecipients}
}

// noteRecipient returns the rule that remembers where an outgoing VXLAN packet goes. It ignores liveness probes, which are
// ARP, and multicast, which goes to every host.
func (f family) noteRecipient() rule {
	const group = 1
	return static("remember the IPv"+f.suffix+" hosts in use, which get frequent liveness probes", f.is(), masked(innerDestination, group), equals(0),
		match{&expr.Payload{Base: expr.PayloadBaseTransportHeader, Offset: innerType, Len: 2, DestRegister: register1}}, differs(port(unix.ETH_P_ARP)...),
		f.address(f.destination, register1), updateSet(setRecipients+f.suffix, recipientTime)).onlyFor(needMeter)
}

// Recipients reads which hosts the tunnels have lately sent to. It has its own socket, so it does not wait for a [Filter].
type Recipients struct {
	socket
	table *nftables.Table
}

// OpenRecipients opens a netlink socket in the namespace. It uses only the options Table and Namespace.
func OpenRecipients(options Options) (*Recipients, error) {
	opened, err := dial(options)
	if err != nil {
		return nil, err
	}
	return &Recipients{opened, &nftables.Table{Name: options.Table + guardSuffix, Family: tableFamily}}, nil
}

// Read returns the hosts' VTEP addresses.
func (r *Recipients) Read() (out []netip.Addr, _ error) {
	for _, f := range families() {
		found, err := r.conn.GetSetElements(f.recipients().set(r.table, 0))
		if err != nil {
			return nil, errno.Wrap("nftables: read the hosts in use", err)
		}
		for _, e := range found {
			if address, ok := netip.AddrFromSlice(e.Key); ok {
				out = append(out, address)
			}
		}
	}
	return out, nil
}

// Close closes the socket.
func (r *Recipients) Close() error { return r.conn.CloseLasting() }

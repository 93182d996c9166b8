package cnm

import (
	"context"
	"net/netip"
	"time"

	"github.com/docker/libnetwork/internal/netstate"
)

// DHCP is the name of the IPAM driver that leases addresses from a LAN's DHCP servers.
const DHCP = "dhcp"

// InLAN reports whether the network is part of an external LAN: a DHCP server there leases the addresses, and the
// gateway is the operator's router instead of this host.
func (n *Network) InLAN() bool { return n.IPAM.Driver == DHCP }

// Segment is the Ethernet segment that a network's endpoints share with machines outside the host. The zero value means
// that there is none.
type Segment struct {
	// Link is the name of the host interface attached to the segment.
	Link string `json:"link"`
	// OneMAC is true if all endpoints share the MAC address of Link, as with ipvlan.
	OneMAC bool `json:"oneMAC,omitempty"`
}

// Lease is a DHCP lease of an IPv4 address (RFC 2131), with everything needed to renew it.
type Lease struct {
	Segment Segment `json:"segment"`
	// ClientID is the DHCP client identifier (option 61, RFC 2132 section 9.14) without its type byte, which is 0.
	ClientID string `json:"clientID"`
	// HostName is the host name sent to the server; it may be empty.
	HostName string `json:"hostName,omitempty"`
	// MAC is the endpoint's MAC address; zero if endpoints share the host interface's address.
	MAC netstate.MAC `json:"mac,omitzero"`

	// Address is the leased address with the subnet's prefix length.
	Address netip.Prefix `json:"address,omitzero"`
	// Gateway is the router offered by the server; zero if none.
	Gateway netip.Addr `json:"gateway,omitzero"`
	// Routes are the classless static routes (option 121, RFC 3442), except the default route, which is in Gateway.
	Routes []StaticRoute `json:"routes,omitempty"`
	// MTU is the interface MTU from DHCP option 26 (RFC 2132 section 5.1), in bytes. It is set only if the value is
	// lower than the MTU of the host interface.
	MTU int `json:"mtu,omitempty"`
	// Server is the DHCP server identifier.
	Server netip.Addr `json:"server,omitzero"`
	// Renew is when to ask the same server for a renewal (T1). For an infinite lease, the fields Renew, Rebind and End
	// are all zero.
	Renew time.Time `json:"renew,omitzero"`
	// Rebind is when to ask any server for a renewal (T2).
	Rebind time.Time `json:"rebind,omitzero"`
	// End is when the lease expires.
	End time.Time `json:"end,omitzero"`
}

// Due reports whether it is time to renew the lease.
func (l *Lease) Due(now time.Time) bool { return !l.Renew.IsZero() && !now.Before(l.Renew) }

// Ended reports whether the lease has expired.
func (l *Lease) Ended(now time.Time) bool { return !l.End.IsZero() && !now.Before(l.End) }

// Lender is an IPAM driver that leases addresses from DHCP servers on the network's LAN segment. Endpoint addresses come
// from its Lease method. Its RequestAddress method is used only for the gateway's address.
type Lender interface {
	IPAM
	// Lease acquires or renews a DHCP lease, and returns it as the server granted it. If the given lease has no Server,
	// a new lease is requested, for the given Address if that is set. Otherwise the given lease is renewed. After its
	// Rebind time, a renewal may return a different address if no server knows the lease any more.
	//
	// A Forbidden error means that the client must not use the address. A Timeout error means that no server answered.
	Lease(context.Context, Lease) (Lease, error)
	// Return releases the lease (DHCPRELEASE). There is no reply; if the message is lost, the lease simply expires.
	Return(context.Context, Lease) error
}

// ClientSockets opens DHCP client sockets in the host's network namespace, which may differ from the process's.
type ClientSockets interface {
	// DHCP opens a client socket on the given host interface. It receives only replies with the given transaction ID
	// (xid, RFC 2131 section 2).
	DHCP(ctx context.Context, link string, transaction uint32) (ClientSocket, error)
}

// ClientSocket exchanges one DHCP client's messages with the servers on a segment. It receives the replies of a single
// transaction.
type ClientSocket interface {
	// MAC returns the MAC address of the host interface.
	MAC() netstate.MAC
	// MTU returns the MTU of the host interface, in bytes.
	MTU() int
	// Probe sends an ARP request for address and returns the MAC address that answers, or the zero MAC if none does
	// within wait.
	Probe(ctx context.Context, address netip.Addr, wait time.Duration) (netstate.MAC, error)
	// Send sends a message to UDP port 67 of ClientMessage.Server. If that address is zero, Send broadcasts the message
	// on the segment, and this host receives it too.
	Send(ClientMessage) error
	// Receive returns the next message to UDP port 68, or Timeout if none arrives before until. The socket is unusable
	// once ctx is done.
	Receive(ctx context.Context, until time.Time) ([]byte, error)
	Close() error
}

// ClientMessage is a message to DHCP servers.
type ClientMessage struct {
	Data []byte
	// MAC is the source MAC address. Zero means the address of the host interface.
	MAC netstate.MAC
	// Source is the client's IPv4 address; zero if it has none yet.
	Source netip.Addr
	// Server is the unicast destination, and NextHop the MAC address of the next hop towards it. Both are zero for a
	// broadcast.
	Server  netip.Addr
	NextHop netstate.MAC
}

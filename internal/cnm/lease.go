package cnm

import (
	"context"
	"net/netip"
	"time"

	"github.com/docker/libnetwork/internal/netstate"
)

// DHCP is the name of the address manager that asks the DHCP servers of a LAN.
const DHCP = "dhcp"

// InLAN reports whether the network is a part of a LAN that is not the host's: a server there lends it addresses, and
// the gateway is a machine of the operator's.
func (n *Network) InLAN() bool { return n.IPAM.Driver == DHCP }

// Segment is the Ethernet segment that a network's endpoints are on with machines outside of the host. The zero
// Segment says that there is none.
type Segment struct {
	// Link is the link of the host that leads there.
	Link string `json:"link"`
	// OneMAC says that all endpoints have the link's own MAC address.
	OneMAC bool `json:"oneMAC,omitempty"`
}

// Lease is an IPv4 address that a DHCP server has granted for a time (RFC 2131), with all that it takes to ask for it
// again.
type Lease struct {
	Segment Segment `json:"segment"`
	// ClientID is the identifier by which the server knows the endpoint (option 61, RFC 2132 section 9.14), without its
	// first byte, which is 0. HostName is what the endpoint says that it is called; it may be empty.
	ClientID string `json:"clientID"`
	HostName string `json:"hostName,omitempty"`
	// MAC is the endpoint's; it is zero where all have that of the link.
	MAC netstate.MAC `json:"mac,omitzero"`

	// Address has the length of the subnet. Gateway is the router that the server has named; zero if none.
	Address netip.Prefix `json:"address,omitzero"`
	Gateway netip.Addr   `json:"gateway,omitzero"`
	// Routes are those of option 121 (RFC 3442), except the default route, which is Gateway.
	Routes []StaticRoute `json:"routes,omitempty"`
	// MTU is that of option 26 (RFC 2132 section 5.1), in bytes, if it is below that of the host's link; otherwise zero.
	MTU int `json:"mtu,omitempty"`
	// Server is the address that the server identifies itself by.
	Server netip.Addr `json:"server,omitzero"`
	// The server is asked again from Renew on, and any server from Rebind on. From End on the address may be another
	// machine's. All are zero for a lease without an end.
	Renew  time.Time `json:"renew,omitzero"`
	Rebind time.Time `json:"rebind,omitzero"`
	End    time.Time `json:"end,omitzero"`
}

// Due reports whether it is time to ask for the lease again.
func (l *Lease) Due(now time.Time) bool { return !l.Renew.IsZero() && !now.Before(l.Renew) }

// Ended reports whether the server may have given the address to another machine.
func (l *Lease) Ended(now time.Time) bool { return !l.End.IsZero() && !now.Before(l.End) }

// Lender is an IPAM whose addresses are those of servers on the network's segment. RequestAddress of such a one answers
// for gateways only.
type Lender interface {
	IPAM
	// Lease asks for a lease, and returns it as a server grants it. Without a Server it is a new one, of the Address if that
	// is valid. With one it is prolonged; from Rebind on it may be one of another address, if no server knows it any more.
	// Forbidden says that the client must not use the address; Timeout that no server has answered.
	Lease(context.Context, Lease) (Lease, error)
	// Return tells the server that the address is free. There is no answer: if the message is lost, the lease ends by
	// itself.
	Return(context.Context, Lease) error
}

// ClientSockets makes sockets of the host, whose namespace may be another than the process's.
type ClientSockets interface {
	// DHCP returns a socket for the servers that a link of the host leads to. It takes in the answers to the transaction
	// of that number (xid, RFC 2131 section 2).
	DHCP(ctx context.Context, link string, transaction uint32) (ClientSocket, error)
}

// ClientSocket is how one client of DHCP talks to all servers on a segment. It takes in the answers to one transaction
// only.
type ClientSocket interface {
	// MAC returns the address of the host's link.
	MAC() netstate.MAC
	// MTU returns that of the host's link, in bytes.
	MTU() int
	// Probe asks by ARP who has an IPv4 address. It returns the zero MAC if nobody answers within the time.
	Probe(ctx context.Context, address netip.Addr, wait time.Duration) (netstate.MAC, error)
	// Send sends a message to port 67 of its server, or of all machines on the segment, the host included.
	Send(ClientMessage) error
	// Receive returns the next message to port 68, or Timeout if there is none until then. Once ctx was done, it is of no
	// use any more.
	Receive(ctx context.Context, until time.Time) ([]byte, error)
	Close() error
}

// ClientMessage is a message to DHCP servers.
type ClientMessage struct {
	Data []byte
	// MAC is the address that it comes from; the zero one stands for that of the host's link.
	MAC netstate.MAC
	// Source is the client's IPv4 address; zero if it has none yet.
	Source netip.Addr
	// Server, with the MAC address of the NextHop to it, makes it a unicast. Both are zero in a broadcast.
	Server  netip.Addr
	NextHop netstate.MAC
}

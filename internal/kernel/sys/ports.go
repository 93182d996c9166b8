package sys

import (
	"context"
	"net"
	"net/netip"
	"os"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
)

// Ports takes ports of the host, in its namespace.
type Ports interface {
	// Do runs fn, and makes Bind and InUse cheap in it. Others wait meanwhile: fn must not
	// wait for anything.
	Do(fn func() error) error
	// Bind takes a port and returns the socket that holds it: no other program can bind the
	// port, and nothing is answered, before Admit. A port in use is Exists; an address that
	// is not the host's is Invalid. A protocol that this kernel has no sockets for is
	// Unsupported.
	Bind(ctx context.Context, protocol netstate.Protocol, address netip.AddrPort, admit bool) (*os.File, error)
	// Admit makes a socket that was bound to be admitted take connections or datagrams.
	// A second call does nothing.
	Admit(protocol netstate.Protocol, socket *os.File) error
	// InUse returns the sockets that have one of the ports: those that listen, and for a
	// protocol without connections all. If it is a single port, their holders are looked
	// for.
	InUse(ctx context.Context, protocol netstate.Protocol, ports netstate.PortRange) ([]netstate.PortUse, error)
	// Ephemeral returns the range of ports that the host hands out by itself, inclusive
	// (ip_local_port_range), and those that are reserved (ip_local_reserved_ports).
	Ephemeral(ctx context.Context) (first, last uint16, reserved []netstate.PortRange, err error)
	// Dial connects to an IP address and port from the host's namespace; network is "tcp"
	// or "udp".
	Dial(ctx context.Context, network, address string) (net.Conn, error)
	// DialChecked is Dial for a client that policies allow: the firewall does not apply them to the host's address again.
	DialChecked(ctx context.Context, network, address string) (net.Conn, error)
	// Probes opens a socket on a tunnel to other hosts.
	Probes(ctx context.Context, link string) (ProbeSocket, error)
	// Segments is for floating addresses.
	Segments
	// ClientSockets are for DHCP. A link that is down is Unavailable.
	cnm.ClientSockets
}

// ProbeSocket sends liveness probes through a tunnel. The kernel of a host whose end has netstate.ProbeAddress answers them,
// without a daemon. It is for one goroutine.
type ProbeSocket interface {
	// Send probes a host. Synced tells its daemon that this one reaches the cluster store. An error says that the link is
	// gone or down.
	Send(to netstate.MAC, synced bool) error
	// Receive returns, without waiting, the hosts that have answered and those that have sent a probe with synced.
	Receive() (answered, synced []netstate.MAC)
	Close() error
}

package sys

import (
	"context"
	"net"
	"net/netip"
	"os"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
)

// Ports binds ports and opens sockets in the host's namespace.
type Ports interface {
	// Do runs fn in the host's namespace, so that calls to Bind and InUse in fn need not switch namespaces. Other
	// callers wait until fn returns, so fn must not block.
	Do(fn func() error) error
	// Bind reserves a port by binding a socket to it, and returns the socket. No other program can bind the port, and
	// the socket accepts no traffic until Admit is called. The admit parameter must be true if the socket will be
	// passed to Admit. Bind returns Exists if the port is in use, Invalid if the address is not the host's, and
	// Unsupported if the kernel lacks the protocol.
	Bind(ctx context.Context, protocol netstate.Protocol, address netip.AddrPort, admit bool) (*os.File, error)
	// Admit makes a socket from Bind start accepting connections or datagrams. Bind must have been called with admit
	// set to true. A second call does nothing.
	Admit(protocol netstate.Protocol, socket *os.File) error
	// InUse returns the sockets bound to one of the ports: listeners, or all sockets of a connectionless protocol. For
	// a single port it also names their processes.
	InUse(ctx context.Context, protocol netstate.Protocol, ports netstate.PortRange) ([]netstate.PortUse, error)
	// Ephemeral returns the host's inclusive range of ephemeral ports (ip_local_port_range), and its reserved ports
	// (ip_local_reserved_ports).
	Ephemeral(ctx context.Context) (first, last uint16, reserved []netstate.PortRange, err error)
	// Dial connects to an IP address and port from the host's namespace; network is "tcp"
	// or "udp".
	Dial(ctx context.Context, network, address string) (net.Conn, error)
	// DialChecked connects from the host's namespace on behalf of a client that has already passed the network
	// policies. The firewall does not check this connection against them.
	DialChecked(ctx context.Context, network, address string) (net.Conn, error)
	// Probes opens a socket for liveness probes on a tunnel to other hosts.
	Probes(ctx context.Context, link string) (ProbeSocket, error)
	// Arrivals gives access to the connection counts of published service ports.
	Arrivals() (Arrivals, error)
	// Segments gives access to the host's Ethernet segments. It is used for floating (failover) addresses.
	Segments
	// Commands runs the commands of routed floating addresses.
	Commands
	// ClientSockets opens DHCP client sockets. Opening a socket on a link that is down fails with Unavailable.
	cnm.ClientSockets
}

// ProbeSocket sends liveness probes through a tunnel. If the remote end of the tunnel has netstate.ProbeAddress, the
// remote kernel answers the probes, even while no daemon runs there. A ProbeSocket is not safe for concurrent use.
type ProbeSocket interface {
	// Send sends a probe to the host with the given tunnel MAC address. The synced flag tells that host's daemon that
	// this daemon can reach the cluster store. An error means that the link is gone or down.
	Send(to netstate.MAC, synced bool) error
	// Receive returns two lists of hosts' MAC addresses, without blocking. The first list has the hosts that answered
	// our probes. The second has the hosts whose own probes said that they can reach the cluster store.
	Receive() (answered, synced []netstate.MAC)
	// Recipients returns the VTEP addresses to which any tunnel has lately sent more than probes. The firewall knows them
	// only while it has a netstate.Meter rule.
	Recipients() ([]netip.Addr, error)
	Close() error
}

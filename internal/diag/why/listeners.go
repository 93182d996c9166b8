package why

import (
	"context"
	"fmt"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/kernel/survey"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/util/shellcmd"
)

// The steps that report a server's fault begin with these words. traceOtherAddresses finds the steps by them.
const (
	noProcess = "no process in it listens on "
	fullQueue = "its accept queue is full"
)

const fixFullQueue = "look at that server: it hangs, is overloaded, or has run out of file descriptors"

// inspectListeners examines the sockets of the destination container, and changes the outcome if its port is closed or
// its accept queue is full. For a published service it examines the other backends on this host too, since a connection
// may go to any of them.
func (c containerCheck) inspectListeners(ctx context.Context) {
	if c.trace.receiver == nil || !c.packet.isTCPOrUDP() {
		return
	}

	c.inspectListenersIn(ctx, c.trace.receiver, netip.AddrPortFrom(c.packet.destination, c.packet.port))
	if !c.packet.isForServicePort() {
		return
	}

	localBackends := c.packet.servicePacket.service.Own
	for _, backend := range localBackends[:min(len(localBackends), maxTargets)] {
		if sb := c.sandboxAt(backend.Addr()); sb != nil && sb != c.trace.receiver {
			c.inspectListenersIn(ctx, sb, backend)
		}
	}
}

// inspectListenersIn does the work of inspectListeners for the container sb, which gets the packet at target.
func (c containerCheck) inspectListenersIn(ctx context.Context, sb *cnm.Sandbox, target netip.AddrPort) {
	where := fmt.Sprintf("container %q", sb.Called())
	for _, dnat := range sb.Runtime.Translations {
		if dnat.Protocol == c.packet.protocol && dnat.From == target {
			target = netip.AddrPortFrom(dnat.To, target.Port())
			c.trace.translate(where,
				fmt.Sprintf("its server listens only at %s, so the port is DNATed to that address", dnat.To))
		}
	}

	sockets, err := diag.SocketsOf(ctx, sb)
	if err != nil {
		c.trace.doubt(where, "its sockets cannot be read: "+err.Error(), "")
		return
	}

	receives := c.packet.socketMatcher(target)
	var listeners []survey.Port
	for _, socket := range sockets {
		if receives(socket) {
			listeners = append(listeners, socket)
		}
	}

	if len(listeners) > 0 {
		c.inspectQueues(where, listeners)
		return
	}

	c.endAtClosedPort(sb, target, sockets)
}

// endAtClosedPort ends the trace at a container in which no socket listens at target. Its step says where the sockets
// listen instead.
func (c containerCheck) endAtClosedPort(sb *cnm.Sandbox, target netip.AddrPort, sockets []survey.Port) {
	// The embedded DNS server is not the container's own, and its address cannot be configured.
	sockets = slices.DeleteFunc(slices.Clone(sockets), func(s survey.Port) bool {
		return s.Address.Addr() == diag.EmbeddedServer()
	})

	what := noProcess + target.String()
	if bound, found := c.packet.findSocketOnPort(sockets, target.Port()); found {
		what += "; one listens only on " + bound.String()
		c.trace.advice = adviseListenAddress(bound.Addr())
	} else {
		what += c.describeOtherPorts(sockets, target.Port())
		c.trace.advice = "list its listening sockets: " +
			shellcmd.New("dnet exec", sb.Called()).Program("ss", c.packet.listenerFlags()).String()
	}

	c.trace.note(fmt.Sprintf("container %q", sb.Called()), what)
	c.trace.outcome.end = closedContainerPort
}

// adviseListenAddress returns the advice for a server that has the packet's port, but is bound to an address at which
// it does not get the packet. A wildcard is then that of the other IP family.
func adviseListenAddress(bound netip.Addr) string {
	switch bound {
	case netip.IPv4Unspecified():
		return adviceListenIPv6
	case netip.IPv6Unspecified():
		return adviceListenIPv4
	}
	return diag.FixLoopback // it advises a wildcard address, which also fixes a bind to any other address
}

// describeOtherPorts returns a message suffix with the ports that the user may have meant instead of closedPort, or "".
func (c containerCheck) describeOtherPorts(sockets []survey.Port, closedPort uint16) string {
	_, tcpPorts := diag.TCPListeners(sockets)
	var udpPorts []uint16
	for _, s := range sockets {
		if s.Protocol == netstate.UDP && !s.Address.Addr().IsLoopback() {
			udpPorts = append(udpPorts, s.Address.Port())
		}
	}

	isUDP := c.packet.protocol == netstate.UDP
	switch {
	case !isUDP && len(tcpPorts) > 0:
		return "; it listens on TCP port " + diag.PortList(tcpPorts)
	case isUDP && slices.Contains(tcpPorts, closedPort):
		return "; it listens on that port only for TCP"
	case isUDP && len(udpPorts) > 0: // a client's UDP socket looks like a server's
		return "; it has sockets on UDP port " + diag.PortList(udpPorts)
	}
	return ""
}

// inspectQueues adds a step if connections wait for a server to accept them. With SO_REUSEPORT, a port has
// several listeners. A full queue sets the advice, but makes the outcome only doubtful, because a busy server may empty
// it before the client repeats its SYN.
func (c containerCheck) inspectQueues(where string, listeners []survey.Port) {
	waiting := 0
	for _, s := range listeners {
		waiting += s.Waiting
	}

	if slices.ContainsFunc(listeners, func(s survey.Port) bool { return s.Full }) {
		c.trace.note(where, fmt.Sprintf("%s (%d waiting), so the kernel drops new connections", fullQueue, waiting))
		c.trace.outcome.weaken()
		c.trace.advice = fixFullQueue
	} else if waiting > 0 {
		what := fmt.Sprintf("its server has not accepted all connections (%d waiting); if that number does not fall, "+
			"the server hangs", waiting)
		c.trace.note(where, what)
	}
}

// Package why traces the first packet of a connection, and says why it does or does not arrive.
package why

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/dns/resolver"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/util/spelling"
)

// Verdicts that a step of a packet trace can have.
const (
	pass      = "pass"
	translate = "translate"
	drop      = "drop"
)

// Explain traces a packet and reports whether it arrives, and why.
//
// The from parameter is the source: a container (by ID, ID prefix or endpoint name), an address, "host" or "outside".
// "outside" stands for a machine that routes packets for containers to this host, over a link that no network trusts.
// The to parameter is the destination: "host", an address, or a name, which is resolved as the sender would resolve it.
// The protocol is "tcp" (the default), "udp", "sctp", or "icmp" for a ping, which has no port.
//
// If the destination is a container on another host, Explain pings it and asks that host's daemon. If the
// ping is forbidden or unanswered, it probes the tunnel. For a published TCP port, it has another host connect from
// outside. For an external name, it tests the sender's own firewall with an empty datagram, and queries its name servers. If Docker's DNS server gets a
// container's queries first, it looks up a container's name there, and likewise at a server that its own resolv.conf names. For a packet that
// leaves the host, it asks the gateway by ARP, and queries the host's name server. Behind a silent tunnel, it connects to the
// other host's join port. It sends nothing else.
//
// An unknown sender is a NotFound error, and an ambiguous name is Invalid. An unknown destination is reported in the
// explanation, not as an error.
func Explain(ctx context.Context, o diag.Options, from, to string, port int, protocol string) (httpapi.Explanation, error) {
	return explain(ctx, o, question{from: from, to: to, port: port, protocol: protocol})
}

// question holds the parameters of Explain. SharedOnly is true for ExplainShared.
type question struct {
	from, to, protocol string
	port               int
	sharedOnly         bool
}

func explain(ctx context.Context, o diag.Options, q question) (httpapi.Explanation, error) {
	op := fmt.Sprintf("explain the path from %q to %q", q.from, q.to)
	p, number, err := checkQuestion(q.port, q.protocol)
	if err != nil {
		return httpapi.Explanation{}, cnm.Wrap(op, err)
	}
	records := o.Engine.Inside().Records()
	machine, err := o.SurveyPath(ctx)
	if err != nil {
		return httpapi.Explanation{}, cnm.Wrap(op, err)
	}
	w := &walk{
		Scene: diag.NewScene(records, machine, o.Engine.Statistics().Firewall), protocol: number, port: uint16(q.port),
		resolve: o.Engine.Resolve, byDocker: o.Engine.Inside().Naming.AnsweredByDocker,
		names: o.Engine.Inside().View().Names, egress: o.Engine.Inside().Egress, elsewhere: o.Engine.Inside().Elsewhere,
		detention: func(id string) resolver.Detention { return o.Engine.Inside().Naming.Detention(ctx, id) },
	}
	w.askDocker = func(name string, ipv6 bool) ([]netip.Addr, error) {
		return o.Engine.Inside().Naming.AskDocker(ctx, w.container, name, ipv6)
	}
	w.options, w.refused = o, diag.RefusedNetworks(o.Engine.Inside())
	w.SharedOnly, w.asked = q.sharedOnly, targetText(q.to, w.port, number)
	if err := w.sender(q.from); err != nil {
		return httpapi.Explanation{}, cnm.Wrap(op, err)
	}
	if w.from == placeContainer {
		w.connectionUse = diag.ConnectionUseOf(ctx, o.Engine.Inside())
	}
	w.doubtUnread()
	w.byHostAccess(q.to)
	known, err := w.target(ctx, q.to)
	if err != nil {
		return httpapi.Explanation{}, cnm.Wrap(op, err)
	}
	out := httpapi.Explanation{From: q.from, To: q.to, Port: q.port, Protocol: p}
	if known {
		out.Address = w.destination.String()
		w.trace(ctx, o)
		w.traceOthers(ctx, q)
	}
	w.explainGatewayAddress()
	if w.endsHidden() {
		return httpapi.Explanation{}, errLocalOnly
	}
	out.Allowed, out.Steps, out.Outcome, out.Next = w.outcome.passes(), w.steps, w.outcome.String(), w.next
	out.Leaves = w.outcome.end == left && out.Outcome == httpapi.OutcomeArrives
	if w.outcome.passes() && w.source.IsValid() {
		out.Source = w.source.String()
	}
	return out, nil
}

// trace follows the packet to its resolved destination.
func (w *walk) trace(ctx context.Context, o diag.Options) {
	e := o.Engine.Inside()
	client, entrance := w.source, netip.AddrPortFrom(w.destination, w.port)
	w.service, w.floating, w.hostID = e.PublishedAtAddress, e.FloatingAddresses(), e.ID()
	if w.withinAccess() && w.toService(e) && w.leavesSender(ctx) {
		w.start()
	}
	last := len(w.steps) - 1
	if w.outcome.passes() && !w.followsRoutes(ctx, e) {
		w.steps, w.reached, w.outcome.end = slices.Delete(w.steps, last, last+1), nil, stopped // that step was the arrival
	}
	if w.outcome.passes() && w.unrouted {
		w.doubt(w.place(), fmt.Sprintf("its main routing table has no route to %s, although its networks give it one", w.destination), "restore its interfaces and routes: dnet repair")
	}
	if w.reached != nil && !w.entersReceiver(ctx) {
		w.reached, w.outcome.end = nil, stopped
	}
	w.doubtSourceRule(entrance.Addr())
	w.listening(ctx)
	if w.remote != nil {
		w.follow(ctx, o)
	}
	if w.mesh != nil && w.outcome.passes() {
		w.followMesh(ctx, o)
	}
	toPublishedPort := w.mesh != nil || w.reached != nil
	if toPublishedPort && w.from == diag.PlaceOutside && w.outcome.String() == httpapi.OutcomeArrives && !w.SharedOnly {
		w.connectFromOutside(ctx, e, client, entrance)
	}
	w.confirmOutbound(ctx, o)
	w.whichPath(ctx, o)
	w.whichRoutedPath(ctx, e)
	w.explainSilence(ctx, o)
	w.doubtSharedMAC(e.View())
	w.noteLongDatagrams(e)
	w.noteIdleTimeout()
}

// doubtSourceRule is for a host's connection to a published port at its own address, which is then also the source. After
// NAT, a routing rule for that source selects a table that seldom has the routes to containers and tunnels.
func (w *walk) doubtSourceRule(entrance netip.Addr) {
	relayed := w.mesh != nil && w.mesh.Address.Is4() && entrance.Is6()
	if relayed { // the userland proxy makes such a connection
		entrance = w.mesh.Address
	}
	fromHost, toPublishedPort := w.from == diag.PlaceHost || relayed, w.mesh != nil || w.reached != nil
	if !fromHost || !w.outcome.passes() || !toPublishedPort || !w.Machine.Host.Local(entrance) {
		return
	}
	if slices.ContainsFunc(w.Machine.Host.RoutedSources, func(p netip.Prefix) bool { return p.Contains(entrance) }) {
		family := map[bool]string{false: "-4", true: "-6"}[entrance.Is6()]
		w.doubt(diag.PlaceHost, fmt.Sprintf("a routing rule for the source %s may send it out of an uplink", entrance),
			"connect to another address of this host, or let the main table's routes win: ip "+family+" rule add pref 100 lookup main suppress_prefixlength 0")
	}
}

// doubtUnread adds a step for each part of the host that could not be read. Whatever it holds may drop the packet.
func (w *walk) doubtUnread() {
	for _, err := range w.Machine.Errors {
		w.doubt(diag.PlaceHost, err.Error(), "find the cause: dnet doctor")
	}
}

// targetText returns a destination in the syntax of dnet why.
func targetText(to string, port uint16, protocol netstate.Protocol) string {
	if protocol == diag.AnyICMP {
		return to
	}
	text := net.JoinHostPort(strings.Trim(to, "[]"), strconv.Itoa(int(port)))
	if protocol != netstate.TCP {
		text += "/" + protocol.String()
	}
	return text
}

func checkQuestion(port int, protocol string) (name string, number netstate.Protocol, err error) {
	name = strings.ToLower(protocol)
	switch name {
	case "", "tcp":
		name, number = "tcp", netstate.TCP
	case "udp":
		number = netstate.UDP
	case "sctp":
		number = netstate.SCTP
	case "icmp":
		number = diag.AnyICMP
	default:
		return "", 0, cnm.E("", cnm.Invalid, fmt.Errorf("protocol %q: want tcp, udp, sctp or icmp", protocol))
	}
	switch {
	case number == diag.AnyICMP && port != 0:
		return "", 0, cnm.E("", cnm.Invalid, fmt.Errorf("port %d: icmp has no ports", port))
	case number != diag.AnyICMP && (port < 1 || port > 65535):
		return "", 0, cnm.E("", cnm.Invalid, fmt.Errorf("port %d: want a number from 1 to 65535", port))
	}
	return name, number, nil
}

// sender resolves the source given by the user, and sets the packet's origin.
func (w *walk) sender(from string) error {
	if from == diag.PlaceHost || from == diag.PlaceOutside {
		w.from = from
		return nil
	}
	if address, err := netip.ParseAddr(from); err == nil {
		w.source = address.Unmap().WithZone("")
		switch ep := w.Holder(w.source); {
		case ep != nil:
			w.from, w.container = placeContainer, w.Sandboxes[ep.SandboxID]
		case w.Machine.Host.Local(w.source):
			w.from = diag.PlaceHost
		default:
			w.from = diag.PlaceOutside
		}
		return nil
	}
	sb, err := w.one(from)
	if err != nil {
		return err
	}
	w.from, w.container = placeContainer, sb
	if sb.Namespace.Kind == cnm.HostNamespace {
		w.from = diag.PlaceHost
	}
	return nil
}

// one returns the only container that matches name, or an error.
func (w *walk) one(name string) (*cnm.Sandbox, error) {
	found := w.containers(name, !w.namesOther(name))
	switch len(found) {
	case 0:
		known := []string{diag.PlaceHost, diag.PlaceOutside}
		for _, sb := range w.Records.Sandboxes {
			if !w.hidden(sb.ID) {
				known = append(known, sb.ContainerID)
			}
		}
		return nil, cnm.E("", cnm.NotFound, fmt.Errorf("container %q: not found, and not an IP address; %s", name, spelling.Advice(name, known)))
	case 1:
		return found[0], nil
	}
	var ids []string
	for _, sb := range found {
		ids = append(ids, sb.ContainerID)
	}
	return nil, cnm.E("", cnm.Invalid, fmt.Errorf("container %q: matches %s; use a longer ID prefix", name, strings.Join(ids, ", ")))
}

// namesOther reports whether a service or another host's container has the name. Such a name is never taken for the ID
// prefix of a local container, although "db" could be one.
func (w *walk) namesOther(name string) bool {
	for _, n := range w.Records.Networks {
		for _, one := range w.names(n.ID) {
			if (one.Service || one.Host != "") && slices.ContainsFunc(one.Names, func(other string) bool { return strings.EqualFold(other, name) }) {
				return true
			}
		}
	}
	return false
}

// target resolves the destination given by the user, and sets the packet's destination address. If the name does not
// resolve, it adds a step that says so and returns false.
func (w *walk) target(ctx context.Context, to string) (known bool, err error) {
	if to == diag.PlaceOutside || to == "" {
		return false, cnm.E("", cnm.Invalid, errors.New(`destination: want a name, "host" or an address`))
	}
	if address, err := netip.ParseAddr(strings.Trim(to, "[]")); err == nil {
		w.destination = address.Unmap().WithZone("")
		return w.sameFamily(), nil
	}
	if to == diag.PlaceHost {
		return w.targetHost(), nil
	}
	if w.from == placeContainer {
		return w.ask(ctx, to)
	}
	sb, err := w.one(to)
	if err != nil {
		return false, err
	}
	if sb.Namespace.Kind == cnm.HostNamespace {
		return w.targetHost(), nil
	}
	for _, ep := range w.named(sb) {
		for _, prefix := range diag.AddressesOf(ep) {
			if !prefix.Addr().IsLinkLocalUnicast() && w.fits(prefix.Addr()) {
				w.destination = prefix.Addr()
				w.step(w.place(), fmt.Sprintf("container %q has the address %s on network %q", sb.Called(), w.destination, w.NetworkName(ep.NetworkID)), "", "")
				return true, nil
			}
		}
	}
	w.drop(w.place(), fmt.Sprintf("container %q has no usable address", sb.ContainerID), "", "connect it to a network: "+connectCommand("NETWORK", sb.ContainerID))
	return false, nil
}

// fits reports whether an address is in the same IP family as the packet's source. It returns true if the source is not
// known yet.
func (w *walk) fits(address netip.Addr) bool {
	return !w.source.IsValid() || w.source.Is4() == address.Is4()
}

func (w *walk) sameFamily() bool {
	if w.fits(w.destination) {
		return true
	}
	w.drop(w.place(), fmt.Sprintf("%s and %s are in different IP families", w.source, w.destination), "", "use a destination in the source's IP family")
	return false
}

// targetHost chooses the address at which the sender reaches the host.
func (w *walk) targetHost() bool {
	ipv6 := w.source.Is6()
	switch w.from {
	case diag.PlaceHost:
		w.destination = netip.AddrFrom4([4]byte{127, 0, 0, 1})
		if ipv6 {
			w.destination = netip.IPv6Loopback()
		}
		return true
	case diag.PlaceOutside:
		w.destination = w.HostAddress("", ipv6)
		if !w.destination.IsValid() {
			w.destination = w.HostAddress("", !ipv6)
		}
	default:
		w.destination = w.hostOf(w.container)
	}
	if !w.destination.IsValid() {
		w.drop(w.place(), "the host has no address on the container's networks, and no other network routes to it", "", w.wayOutside())
		return false
	}
	return w.sameFamily()
}

// hostOf returns the address that a container should use to reach the host. It prefers the gateway of the container's
// default route, and falls back to the host's address on one of the container's networks.
func (w *walk) hostOf(sb *cnm.Sandbox) netip.Addr {
	for _, ep := range w.Members[sb.ID] {
		for _, gateway := range []netip.Addr{ep.Gateway4, ep.Gateway6} {
			if gateway.IsValid() && w.fits(gateway) && w.Machine.Host.Local(gateway) {
				return gateway
			}
		}
	}
	for _, own := range sb.Runtime.Uplink.Addresses() {
		if way, found := w.Machine.Host.Way(own); found && w.fits(own) {
			return w.HostAddress(way.Link, own.Is6())
		}
	}
	for _, ep := range w.Members[sb.ID] {
		for _, own := range diag.AddressesOf(ep) {
			link := w.bridge(ep)
			if n := w.Networks[ep.NetworkID]; n != nil && link == "" {
				link = w.shimOf(n)
			}
			address := w.HostAddress(link, own.Addr().Is6())
			if address.IsValid() && w.fits(address) {
				return address
			}
		}
	}
	return netip.Addr{}
}

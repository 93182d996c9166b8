package overlay_test

import (
	"bytes"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/drivers/linkoption"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/test/fixture"
)

// TestGatewayServesOnlyItsHost has the second host, without its daemon and rules, send frames for and from the first host's
// gateway into the tunnel.
func TestGatewayServesOnlyItsHost(t *testing.T) {
	s := newTwoHosts(t, "", engine.WithOption("multicast", "true"))
	near, far := s.start(0, "near", engine.WithNetwork(s.shop)), s.start(1, "far", engine.WithNetwork(s.shop))
	wantAnswer(t, far.Namespace(), at(near.Addresses()[0], 80), "near", far.Addresses()[0])
	tunnel := "vx-" + s.shop.ID[:12]
	gatewayMAC, farMAC := kerneltest.NewTap(t, s.Each[0].Host, "br-"+s.shop.ID[:12]).MAC, far.Endpoints()[0].MAC
	other, inside, outside := kerneltest.NewTap(t, s.Each[1].Host, tunnel), kerneltest.NewTap(t, near.Namespace(), "eth0"), kerneltest.NewTap(t, s.outside, "phys0")

	// Multicast floods ARP and ND, but neither the gateway's own frames nor the questions for it cross.
	for family, own := range near.Addresses() {
		wantAnswer(t, near.Namespace(), at(lanAddress(outsideMachine, family), 80), "outside", lanAddress(0, family))
		wantClosed(t, s.Each[0].Host, at(own.Next().Next().Next().Next(), 80))
	}
	if frame := other.Find(func(frame []byte) bool {
		return slices.ContainsFunc([][]byte{gatewayMAC[:], s.gateway(0).AsSlice(), s.gateway(1).AsSlice()}, func(b []byte) bool { return bytes.Contains(frame, b) })
	}); frame != nil {
		t.Errorf("a frame of or for the gateway crosses: %x", frame)
	}

	dropTables := func(host int, suffixes string) {
		s.controllers[host].Stop()
		s.shell(host, "nft list tables | grep -E -e '-("+suffixes+")$' | while read -r table; do nft delete $table; done")
	}
	dropTables(0, "guard") // with br_netfilter it would drop some of the frames too
	dropTables(1, "guard|tunnel")
	s.shell(1, fmt.Sprintf("bridge fdb replace %s dev %s dst %s self static", gatewayMAC, tunnel, lanAddress(0, 0)))
	datagram := func(to, from netstate.MAC, source, target netip.Addr, text string) []byte {
		return kerneltest.Frame(to, from, kerneltest.Datagram(netip.AddrPortFrom(source, 4000), netip.AddrPortFrom(target, 7), text))
	}
	type attempt struct {
		frame []byte
		to    *kerneltest.Tap
		// sign is found in the frame if it arrives.
		sign string
	}
	forged4, forged6 := netstate.MAC{2, 0xa, 0xb, 0xc, 0xd, 4}, netstate.MAC{2, 0xa, 0xb, 0xc, 0xd, 6}
	attempts := map[string]attempt{
		"ARP for the gateway": {kerneltest.ARPReply(inside.MAC, farMAC, forged4, s.gateway(0), near.Addresses()[0]), inside, string(forged4[:])},
		"ND for the gateway": {
			kerneltest.Frame(inside.MAC, farMAC, kerneltest.NeighbourReply(far.Addresses()[1], near.Addresses()[1], s.gateway(1), forged6)), inside, string(forged6[:]),
		},
	}
	add := func(what string, to *kerneltest.Tap, toMAC, fromMAC netstate.MAC, source, target netip.Addr) {
		text := fmt.Sprintf("%s, %s.", what, source)
		attempts[text] = attempt{datagram(toMAC, fromMAC, source, target, text), to, text}
	}
	for family, own := range near.Addresses() {
		add("out through the gateway", outside, gatewayMAC, farMAC, far.Addresses()[family], lanAddress(outsideMachine, family))
		const ack = 16 // the fast path takes such a segment
		text := fmt.Sprint("TCP out through the gateway, ", own)
		from, to := netip.AddrPortFrom(far.Addresses()[family], 4000), netip.AddrPortFrom(lanAddress(outsideMachine, family), 7)
		attempts[text] = attempt{kerneltest.Frame(gatewayMAC, farMAC, kerneltest.Segment(from, to, 1, 1, ack, text)), outside, text}
		add("from the gateway's address", inside, inside.MAC, farMAC, s.gateway(family), own)
		add("from the gateway's MAC address", inside, inside.MAC, gatewayMAC, far.Addresses()[family], own)
	}
	add("from the gateway's address", inside, inside.MAC, farMAC, linkoption.LinkLocal(gatewayMAC), near.Addresses()[1])
	// The frames to the outside pass its link in VXLAN too, as unknown unicast on the hub.
	arrived := func(a attempt) bool {
		return a.to.Find(func(frame []byte) bool {
			return bytes.HasPrefix(frame, a.to.MAC[:]) && bytes.Contains(frame, []byte(a.sign))
		}) != nil
	}
	for _, a := range attempts {
		other.Send(a.frame)
	}
	other.Send(datagram(inside.MAC, farMAC, far.Addresses()[0], near.Addresses()[0], "the last one"))
	fixture.Eventually(t, "an honest datagram arrives", func() bool { return inside.Saw("the last one") })
	for what, a := range attempts {
		if arrived(a) {
			t.Errorf("this arrives: %s", what)
		}
	}
	dropTables(0, "tunnel")
	for what, a := range attempts {
		fixture.Eventually(t, "without the rules this arrives: "+what, func() bool { other.Send(a.frame); return arrived(a) })
	}
}

// restrict gives the container a policy in one of its networks, until the returned function is called.
func (s *twoHosts) restrict(n *engine.Network, c *engine.Container, from ...string) (lift func()) {
	s.T.Helper()
	p := fixture.Must[cnm.Policy](s.T)(cnm.ParsePolicy(c.ID(), from, nil))
	p.To = map[string]string{"name": c.ID()}
	fixture.OK(s.T, s.engines[0].CreatePolicy(s.T.Context(), n, p))
	return func() { fixture.OK(s.T, s.engines[0].DeletePolicy(s.T.Context(), n, p.Name)) }
}

// wantPorts checks with packets and with why that ports of the first host are open to the outside, or closed.
func (s *twoHosts) wantPorts(open bool, c *engine.Container, ports ...uint16) {
	s.T.Helper()
	var closed []string
	for _, port := range ports {
		if e := s.why(0, lanAddress(outsideMachine, 0).String(), lanAddress(0, 0), int(port)); (e.Outcome == httpapi.OutcomeDropped) == open {
			s.T.Errorf("port %d should be open: %t; why says %+v", port, open, e)
		}
		closed = append(closed, at(lanAddress(0, 0), port))
		if open {
			wantAnswer(s.T, s.outside, at(lanAddress(0, 0), port), c.ID(), lanAddress(outsideMachine, 0))
		}
	}
	if !open {
		wantClosed(s.T, s.outside, closed...)
	}
}

// TestOneInterfaceOpensNoPort: each policy closes the ports that it would close without the option.
func TestOneInterfaceOpensNoPort(t *testing.T) {
	s := newTwoHosts(t, "")
	admin, zeta, plain := s.network("admin"), s.network("zeta"), s.overlay("plain")
	for i, test := range []struct {
		name     string
		networks []*engine.Network
		// route is the network that gets the default route: the first by name that has a gateway.
		route, closing *engine.Network
	}{
		{"joined-second", []*engine.Network{admin, s.shop}, admin, s.shop},
		{"beats-a-bridge", []*engine.Network{s.shop, zeta}, s.shop, zeta},
		{"beside-an-overlay", []*engine.Network{s.shop, plain}, s.shop, plain},
	} {
		port, ofEndpoint, ofService := uint16(8000+i), uint16(8010+i), uint16(8020+i)
		options := []engine.ContainerOption{engine.Publish(fmt.Sprint(port, ":80"))}
		for _, n := range test.networks {
			var more []engine.EndpointOption
			if n == s.shop {
				more = append(more, engine.WithService("of-"+test.name), engine.PublishService(fmt.Sprint(ofService, ":80")), func(ep *engine.Endpoint) (err error) {
					ep.PortBindings, err = engine.ParsePort(fmt.Sprint(ofEndpoint, ":80"))
					return err
				})
			}
			options = append(options, engine.WithNetwork(n, more...))
		}
		c := s.start(0, test.name, options...)
		if by := s.engines[0].Publishing(c.Sandbox().ID); by.NetworkID != test.route.ID {
			t.Errorf("%s: the default route is not on %s", test.name, test.route.Name)
		}
		kerneltest.WaitIdle(t, s.engines[0])
		lift := s.restrict(test.closing, c, "none")
		s.wantPorts(false, c, port, ofEndpoint, ofService)
		lift()
		s.restrict(test.closing, c, "192.0.2.0/24")
		s.wantPorts(true, c, port, ofEndpoint, ofService)
	}

	// Clients on the container's host arrive from the gateway, which the subnet does not stand for.
	web := s.start(0, "web", engine.WithNetwork(s.shop), engine.Publish("8030:80"))
	neighbour, stranger := s.start(1, "neighbour", engine.WithNetwork(s.shop)), s.start(0, "stranger", engine.WithNetwork(zeta))
	lift := s.restrict(s.shop, web, s.shop.Subnets4[0].Pool.Prefix.String(), "fc00::/7")
	for family, address := range web.Addresses() {
		wantAnswer(t, neighbour.Namespace(), at(address, 80), "web", neighbour.Addresses()[family])
	}
	wantClosed(t, stranger.Namespace(), at(lanAddress(0, 0), 8030))
	wantClosed(t, s.Each[0].Host, "127.0.0.1:8030", at(web.Addresses()[0], 80), at(web.Addresses()[1], 80))
	if e := s.why(0, "stranger", lanAddress(0, 0), 8030); e.Outcome != httpapi.OutcomeDropped {
		t.Errorf("why: %+v", e)
	}
	lift()
	s.restrict(s.shop, web, s.gateway(0).String())
	wantAnswer(t, stranger.Namespace(), at(lanAddress(0, 0), 8030), "web", s.gateway(0))

	// A range leaves out the gateway of a network that is created later, too.
	s.restrict(zeta, stranger, "10.0.0.0/8")
	s.overlay("later", oneInterface())
	fixture.WantNoDifference(t, s.controllers[0])

	// On a network without the option, why names it for an address of the gateway network.
	one, two := s.start(0, "one", engine.WithNetwork(plain)), s.start(0, "two", engine.WithNetwork(plain))
	announced := two.Addresses()[1]
	if _, err := kerneltest.Ask(one.Namespace(), "tcp", at(announced, 80), 300*time.Millisecond); err == nil {
		t.Errorf("%s answers", announced)
	}
	for _, address := range []netip.Addr{announced, announced.Next().Next()} { // of this host, and of another
		e := s.why(0, "one", address, 80)
		if last := e.Steps[len(e.Steps)-1]; e.Outcome != httpapi.OutcomeDropped || !strings.Contains(last.What, "gateway network") || !strings.Contains(e.Next, "one_interface=true plain") {
			t.Errorf("why one %s: %+v", address, e)
		}
	}
}

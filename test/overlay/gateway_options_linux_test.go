package overlay_test

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
)

func TestOverlayObeysDefaultAddress(t *testing.T) {
	s := newTwoHosts(t, "ip route add default via "+lanAddress(outsideMachine, 0).String(), engine.WithOption(cnm.OptHostBinding, "127.0.0.1"))
	s.start(0, "c", engine.Publish("8000:80", "0.0.0.0:8001:80"),
		engine.WithNetwork(s.shop, engine.WithService("web"), engine.PublishService("8080:80", "0.0.0.0:8081:80")))

	wantAnswer(t, s.outside, at(lanAddress(0, 0), 8001), "c", lanAddress(outsideMachine, 0))
	wantAnswer(t, s.Each[0].Host, "127.0.0.1:8000", "c", s.gateway(0))
	closed := []string{at(lanAddress(0, 0), 8000), at(lanAddress(0, 1), 8000)}
	for host := range s.engines {
		wantAnswer(t, s.outside, at(lanAddress(host, 0), 8081), "c", lanAddress(outsideMachine, 0))
		fixture.Eventually(t, "the service at the loopback", func() bool {
			got, _ := kerneltest.Ask(s.Each[host].Host, "tcp", "127.0.0.1:8080", kerneltest.Limit)
			return strings.HasPrefix(got, "c ")
		})
		closed = append(closed, at(lanAddress(host, 0), 8080), at(lanAddress(host, 1), 8080))
	}
	wantClosed(t, s.outside, closed...)

	_, err := s.engines[0].AddContainer(t.Context(), "sctp", engine.WithNetwork(s.shop, engine.WithService("s"), engine.PublishService("90:90/sctp")))
	if !errors.Is(err, cnm.Invalid) {
		t.Errorf("a service that cannot answer at the default address: %v", err)
	}
}

func TestOverlayObeysGatewayOptions(t *testing.T) {
	const prefix = "com.docker.network.bridge."
	s := newTwoHosts(t, "", engine.WithOption(prefix+"enable_ip_masquerade", "false"), engine.WithOption(prefix+"gateway_mode_ipv4", "nat-unprotected"))
	c := s.start(1, "c", engine.WithNetwork(s.shop))
	for family, address := range c.Addresses() {
		s.shell(outsideMachine, fmt.Sprintf("ip route add %s via %s", address, lanAddress(1, family)))
		wantAnswer(t, c.Namespace(), at(lanAddress(outsideMachine, family), 80), "outside", address)
	}
	wantAnswer(t, s.outside, at(c.Addresses()[0], 80), "c", lanAddress(outsideMachine, 0))
	wantClosed(t, s.outside, at(c.Addresses()[1], 80))

	for name, options := range map[string][]engine.NetworkOption{
		"two-interfaces": {engine.WithOption(cnm.OptHostBinding, "127.0.0.1")},
		"bad-value":      {engine.WithOption(cnm.OptHostBinding, "localhost"), oneInterface()},
	} {
		if _, err := s.engines[0].EnsureNetwork(t.Context(), name, append(options, engine.WithDriver("overlay"))...); !errors.Is(err, cnm.Invalid) {
			t.Errorf("%s: %v, want invalid", name, err)
		}
	}
}

// A VPN's clients reach the containers only while the network trusts the VPN's link, although the VPN's own rule accepts them.
func TestTrustedInterfacesChangeInPlace(t *testing.T) {
	s := newTwoHosts(t, "")
	client := netip.MustParseAddr("10.66.0.2")
	var targets []netip.Addr
	for host := range s.engines {
		target := s.start(host, fmt.Sprint("c", host), engine.WithNetwork(s.shop)).Addresses()[0]
		targets = append(targets, target)
		s.shell(host, fmt.Sprintf(`ip link add wg0 up type veth peer name vpn%d netns %s; ip address add 10.66.0.1%[1]d peer %[3]s dev wg0
			ip route add default via %[4]s; iptables -I FORWARD -i wg0 -j ACCEPT`, host, s.outside, client, lanAddress(outsideMachine, 0)))
		s.shell(outsideMachine, fmt.Sprintf(`ip link set vpn%d up; ip address add %s peer 10.66.0.1%[1]d dev vpn%[1]d; ip route add %[3]s via 10.66.0.1%[1]d`,
			host, client, target))
	}
	wantClosed(t, s.outside, at(targets[0], 80), at(targets[1], 80))
	if e := s.why(1, client.String(), targets[1], 80); !strings.Contains(e.Next, "dnet network update shop --trusted-host-interfaces wg0") {
		t.Errorf("why: %+v", e)
	}

	if err := s.engines[0].SetTrustedInterfaces(t.Context(), s.shop, "wg0 wg1"); !errors.Is(err, cnm.Invalid) {
		t.Errorf("a bad name: %v, want invalid", err)
	}
	if err := s.engines[0].SetTrustedInterfaces(t.Context(), s.overlay("two"), "wg0"); !errors.Is(err, cnm.Invalid) {
		t.Errorf("a network with two interfaces: %v, want invalid", err)
	}

	fixture.OK(t, s.engines[0].SetTrustedInterfaces(t.Context(), s.shop, "wg0"))
	for host, target := range targets {
		wantAnswer(t, s.outside, at(target, 80), fmt.Sprint("c", host), client)
	}

	fixture.OK(t, s.engines[1].SetTrustedInterfaces(t.Context(), s.shop, ""))
	fixture.Eventually(t, "the other host to close", func() bool { return !strings.Contains(s.shell(0, "nft list ruleset"), "allow wg0") })
	wantClosed(t, s.outside, at(targets[0], 80), at(targets[1], 80))
}

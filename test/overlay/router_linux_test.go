package overlay_test

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
)

func withoutSourceCheck(draft *engine.Endpoint) error {
	return draft.SetOption(cnm.OptSourceCheck, "false")
}

// Only the router needs the option. Its neighbours keep the check, on its host and on others.
func TestContainerRoutesForOthers(t *testing.T) {
	s := newTwoHosts(t, "")
	vpn := s.start(0, "vpn", engine.WithNetwork(s.shop, withoutSourceCheck))
	liar := s.start(0, "liar", engine.WithNetwork(s.shop))
	behind := []netip.Addr{netip.MustParseAddr("203.0.113.9"), netip.MustParseAddr("2001:db8:9::9")}
	for _, c := range []*engine.Container{vpn, liar} {
		fixture.Run(t, c.Namespace(), "sh", "-ec", fmt.Sprintf("ip address add %s dev lo; ip address add %s dev lo", behind[0], behind[1]))
	}

	for host := range s.engines {
		client := s.start(host, fmt.Sprint("client", host), engine.WithNetwork(s.shop))
		for family, address := range behind {
			routeVia := func(c *engine.Container) {
				fixture.Run(t, client.Namespace(), "ip", "route", "replace", address.String(), "via", c.Addresses()[family].String())
			}

			routeVia(vpn)
			wantAnswer(t, client.Namespace(), at(address, 80), "vpn", client.Addresses()[family])
			routeVia(liar)
			wantClosed(t, client.Namespace(), at(address, 80))
		}
	}
	fixture.WantNoDifference(t, s.controllers[0])
}

// A container may answer from an address that Docker reports for another of its networks, unless that could be a neighbour's.
func TestReplyFromAnotherNetworksAddress(t *testing.T) {
	s := newTwoHosts(t, "")
	server, client := s.start(0, "server", engine.WithNetwork(s.shop)), s.start(0, "client", engine.WithNetwork(s.shop))
	lan := netip.MustParseAddr("198.51.100.200")
	fixture.Run(t, server.Namespace(), "ip", "address", "add", lan.String(), "dev", "lo")
	fixture.Run(t, client.Namespace(), "ip", "route", "add", lan.String(), "via", server.Addresses()[0].String())
	wantClosed(t, client.Namespace(), at(lan, 80))

	e := s.engines[0]
	fixture.OK(t, e.EditContainer(t.Context(), server.Sandbox(), func(sb *engine.Sandbox, _ []*engine.Endpoint) {
		sb.Runtime.OtherAddresses = []netip.Addr{lan}
	}))
	wantAnswer(t, client.Namespace(), at(lan, 80), "server", client.Addresses()[0])

	ours := s.network("ours", engine.WithSubnet("198.51.100.0/24"))
	wantClosed(t, client.Namespace(), at(lan, 80))
	fixture.WantNoDifference(t, s.controllers[0])

	fixture.OK(t, e.DeleteNetwork(t.Context(), ours))
	wantAnswer(t, client.Namespace(), at(lan, 80), "server", client.Addresses()[0])
}

func TestDHCPServerAnswersAtAPublishedPort(t *testing.T) {
	s := newTwoHosts(t, "")
	server := s.start(0, "dhcp", engine.WithNetwork(s.shop), engine.Publish("67:67/udp", "547:547/udp"))
	neighbour := s.start(0, "neighbour", engine.WithNetwork(s.shop))

	for family, port := range []uint16{67, 547} {
		kerneltest.Serve(t, server.Namespace(), "dhcp", port)
		kerneltest.Eventually(t, func() error {
			_, err := kerneltest.Ask(s.outside, "udp", at(lanAddress(0, family), port), time.Second)
			return err
		})
		fixture.WantSilence(t, neighbour.Namespace(), "udp", at(server.Addresses()[family], port))
	}
}

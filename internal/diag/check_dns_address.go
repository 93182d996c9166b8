package diag

import (
	"errors"
	"net/netip"
	"slices"
	"syscall"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/survey"
	"github.com/docker/libnetwork/internal/netstate"
)

// checkDNSAddress reports the failure, if any, of the daemon's DNS server to listen on the host.
func (x *examination) checkDNSAddress(failure error) []complaint {
	switch address := x.dnsAddress; {
	case errors.Is(failure, syscall.EADDRNOTAVAIL):
		return []complaint{inform("", "the daemon waits for the host to get its DNS address %s", address)}
	case failure != nil:
		return []complaint{warn("bind the other program to other addresses, or change the setting dns",
			"the daemon cannot serve DNS at %s, so clients of that address do not resolve container names: %v", address, failure)}
	}
	return nil
}

// checkDockerDNS reports firewall input chains that block queries from Docker's containers to the daemon's DNS server
// on docker0.
func (x *examination) checkDockerDNS() (out []complaint) {
	address := x.dnsAddress
	onDocker := func(l survey.Link) bool {
		return l.Name == "docker0" && slices.ContainsFunc(l.Addresses, func(p netip.Prefix) bool { return p.Addr() == address })
	}
	if !slices.ContainsFunc(x.machine.Host.Links, onDocker) {
		return nil
	}
	for _, c := range x.foreignChains("input") {
		// Skip firewalld's chains: Docker has its own firewalld zone, which accepts the queries.
		if closed, first := closedToDockerDNS(c); len(closed) > 0 && coversFamily(c.Family, address) && !x.ofFirewalld(c) {
			out = append(out, warn(x.openCommand(c, first, closed),
				"chain %q of table \"%s %s\" drops the DNS queries of Docker's containers to %s", c.Name, c.Family, c.Table, address).runnable())
		}
	}
	return out
}

// closedToDockerDNS returns the kinds of DNS traffic from Docker's bridges that a chain drops. It also returns the
// index of the first rule that drops such traffic, or -1 if only the chain's default policy drops it.
func closedToDockerDNS(c survey.Chain) (closed []opening, first int) {
	const port = 53
	first = -1
	for _, link := range [][2]string{{"docker0", "docker0"}, {cnm.GatewayNetwork, cnm.GatewayNetwork}, {"br-*", "br-0123456789ab"}} {
		for _, protocol := range []netstate.Protocol{netstate.UDP, netstate.TCP} {
			p := survey.Packet{In: link[1], Protocol: protocol, Port: port, Local: true}
			if c.Verdict(p) != survey.Dropped {
				continue
			}
			closed = append(closed, opening{link: link[0], protocol: protocol, ports: netstate.PortRange{First: port, Last: port}})
			if at := c.Blocker(p); at >= 0 && (first < 0 || at < first) {
				first = at
			}
		}
	}
	return closed, first
}

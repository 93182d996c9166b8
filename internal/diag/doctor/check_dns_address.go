package doctor

import (
	"errors"
	"net/netip"
	"path"
	"slices"
	"strings"
	"syscall"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/kernel/survey"
	"github.com/docker/libnetwork/internal/netstate"
)

// checkDNSAddress reports the failure, if any, of the daemon's DNS server to listen on the host.
func (x *examination) checkDNSAddress(failure error) []complaint {
	address := x.dnsAddress
	missing := address.IsValid() && !x.Machine.Host.Local(address.WithZone("")) // a bound socket outlasts its address, without an error
	switch {
	case missing && x.hasDockerBridge(dockerBridge):
		return []complaint{wrong("run dnet setup docker --restart, or correct the setting dns if you have written it yourself",
			"the host does not have the daemon's DNS address %s, as after a move of docker0, so containers that use it resolve no names", address)}
	case missing && x.dockerHasStarted():
		return []complaint{wrong(`turn Docker's default bridge on again, or run dnet setup docker --restart --dns ADDRESS with a private address of this host`,
			`the host does not have the daemon's DNS address %s, and Docker has no docker0, as with "bridge": "none"; containers that use the address resolve no names`, address)}
	case errors.Is(failure, syscall.EADDRNOTAVAIL):
		return []complaint{inform("", "the daemon waits for the host to get its DNS address %s", address)}
	case failure != nil:
		return []complaint{warn("bind the other program to other addresses, or change the setting dns",
			"the daemon cannot serve DNS at %s, so clients of that address do not resolve container names: %v", address, failure)}
	}
	return nil
}

// dockerBridge is the name of Docker's default bridge.
const dockerBridge = "docker0"

// hasDockerBridge reports whether a link that matches a pattern has an IPv4 address, and is not a bridge of dnet.
func (x *examination) hasDockerBridge(pattern string) bool {
	for _, l := range x.Machine.Host.Links {
		matches, _ := path.Match(pattern, l.Name) // the patterns are constants
		if matches && x.Bridges[l.Name] == nil && slices.ContainsFunc(l.Addresses, func(p netip.Prefix) bool { return p.Addr().Is4() }) {
			return true
		}
	}
	return false
}

// dockerHasStarted reports whether the host has Docker's firewall chains, or a bridge of Docker's other than the default one.
func (x *examination) dockerHasStarted() bool {
	return slices.Contains(x.Machine.Hints, "docker") || x.hasDockerBridge(cnm.GatewayNetwork) || x.hasDockerBridge("br-????????????")
}

// checkDockerDNS reports firewall input chains that block queries from Docker's containers to the daemon's DNS server
// on docker0.
func (x *examination) checkDockerDNS() (out []complaint) {
	address := x.dnsAddress
	if !address.IsValid() || diag.LinkWith(x.Machine.Host, address) != dockerBridge {
		return nil
	}
	for _, c := range x.foreignChains("input") {
		if !diag.CoversFamily(c.Family, address) || x.OfFirewalld(c) { // Docker has its own firewalld zone, which accepts the queries
			continue
		}
		const message = "chain %q of table \"%s %s\" %s the DNS queries of Docker's containers to %s"
		if closed, first := x.closedToDockerDNS(c, survey.Dropped); len(closed) > 0 {
			out = append(out, warn(x.OpenCommand(c, first, closed), message, c.Name, c.Family, c.Table, "drops", address).runnable())
		} else if closed, first := x.closedToDockerDNS(c, survey.Undecided); len(closed) > 0 {
			out = append(out, inform(x.OpenCommand(c, first, closed), message, c.Name, c.Family, c.Table, "has rules that cannot be evaluated, and may drop", address))
		}
	}
	return out
}

// closedToDockerDNS returns the kinds of DNS traffic from Docker's bridges for which a chain has the given verdict. It
// also returns the index of the first rule that drops such traffic, or -1 if only the chain's default policy drops it.
func (x *examination) closedToDockerDNS(c survey.Chain, verdict survey.Verdict) (closed []diag.Opening, first int) {
	const port = 53
	first = -1
	for _, pattern := range []string{dockerBridge, cnm.GatewayNetwork, "br-*"} {
		for _, protocol := range []netstate.Protocol{netstate.UDP, netstate.TCP} {
			o := diag.Opening{Link: pattern, Protocol: protocol, Ports: netstate.PortRange{First: port, Last: port}}
			for link, source := range x.dockerClients(pattern) {
				p := survey.Packet{In: link, Protocol: protocol, Port: port, Local: true, Source: source, Destination: x.dnsAddress}
				if c.Verdict(p) != verdict {
					continue
				}
				if !slices.Contains(closed, o) {
					closed = append(closed, o)
				}
				if at := c.Blocker(p); at >= 0 && (first < 0 || at < first) {
					first = at
				}
			}
		}
	}
	return closed, first
}

// dockerClients returns a container's address on each of Docker's bridges that match a pattern, by link name. The
// result also has a bridge that Docker may create later, for which an address on docker0 stands in.
func (x *examination) dockerClients(pattern string) map[string]netip.Addr {
	out := map[string]netip.Addr{strings.Replace(pattern, "*", "0123456789ab", 1): x.dnsAddress.Next()}
	for _, l := range x.Machine.Host.Links {
		i := slices.IndexFunc(l.Addresses, func(p netip.Prefix) bool { return p.Addr().Is4() })
		if matches, _ := path.Match(pattern, l.Name); matches && i >= 0 && x.Bridges[l.Name] == nil {
			out[l.Name] = l.Addresses[i].Addr().Next()
		}
	}
	return out
}

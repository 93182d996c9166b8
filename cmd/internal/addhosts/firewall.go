package addhosts

import (
	"cmp"
	_ "embed" // for the script
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/util/shellcmd"
)

// The cluster's ports, as docs/reference/ports.md lists them.
const (
	firstTCP = 2386
	lastTCP  = 2388
	firstUDP = 4786
	lastUDP  = 4787
	// vxlanPort carries the traffic inside the WireGuard links.
	vxlanPort = 4788
)

// portsText names them in messages.
func portsText() string {
	return fmt.Sprintf("TCP %d-%d and UDP %d-%d", firstTCP, lastTCP, firstUDP, lastUDP)
}

type portRange struct {
	protocol    string
	first, last int
}

func clusterPorts() []portRange {
	return []portRange{
		{protocol: "tcp", first: firstTCP, last: lastTCP},
		{protocol: "udp", first: firstUDP, last: lastUDP},
	}
}

//go:embed open-ports.sh
var openPortsScript string //nolint:gochecknoglobals // embed needs a variable

// planFirewalls opens the ports between each added host and all others, to their addresses only.
func (p *planner) planFirewalls() {
	if len(p.added) == 0 {
		return
	}

	for _, h := range p.allHosts() {
		peers := p.peersOf(h)
		p.peers[h] = peers

		switch {
		case h.err != nil: // it could not be surveyed
			p.notef("%s: its firewall was not checked: %v. If it has one, open %s to %s, "+
				"or name its login in this command too", h.name, h.err, portsText(), describePeers(peers))
		case h.facts.firewall != "": // ufw or firewalld; ufw needs a rule for the tunnels even without peers
			p.planManagedFirewall(h, peers)
		case len(peers) > 0:
			p.planPlainFirewall(h, peers)
		}
	}
}

// planPlainFirewall plans to open the cluster's ports in a firewall of plain iptables or nftables rules. Only the
// host's daemon can evaluate such rules. If it does not run yet, any rule that drops packets is assumed to block the
// ports. If it runs but gave no verdict, the user only gets a note.
func (p *planner) planPlainFirewall(h *host, peers []netip.Addr) {
	hasUncheckedRules := h.facts.hasInputRules && !h.portsChecked
	if hasUncheckedRules && h.facts.daemonRuns() {
		p.notef("%s: its firewall was not checked. It must open %s to %s", h.name, portsText(), describePeers(peers))
		return
	}
	mayBeClosed := hasUncheckedRules || h.portsClosed
	if !mayBeClosed {
		return
	}

	p.addStep(step{
		host:         h,
		needsConsent: true,
		text:         fmt.Sprintf("open %s in its firewall rules to %s", portsText(), describePeers(peers)),
		script:       "peers=" + joinAddresses(peers, ",") + "\n" + openPortsScript,
	})
}

// peersOf returns the addresses that h's firewall must admit: every other host's if h is being added, and otherwise
// only the addresses of the added hosts.
func (p *planner) peersOf(h *host) []netip.Addr {
	var peers []netip.Addr
	for _, peer := range p.allHosts() {
		eitherIsAdded := slices.Contains(p.added, h) || slices.Contains(p.added, peer)
		if address := p.addresses[peer]; peer != h && address.IsValid() && eitherIsAdded {
			peers = append(peers, address)
		}
	}
	return peers
}

// describePeers names, for a message, the sources that a firewall must admit. Without peers, only the rule for traffic
// from the WireGuard tunnels remains.
func describePeers(peers []netip.Addr) string {
	return cmp.Or(joinAddresses(peers, ", "), "the tunnels")
}

func joinAddresses(addresses []netip.Addr, separator string) string {
	var texts []string
	for _, address := range addresses {
		texts = append(texts, address.WithZone("").String()) // an IPv6 zone could inject text into a script
	}
	return strings.Join(texts, separator)
}

// planManagedFirewall adds the rules that ufw or firewalld lacks.
func (p *planner) planManagedFirewall(h *host, peers []netip.Addr) {
	var commands []string
	var blocked []netip.Addr
	for _, peer := range peers {
		var missing []string
		switch h.facts.firewall {
		case "ufw":
			missing = missingUFWCommands(h.facts, peer)
		case "firewalld":
			missing = missingFirewalldCommands(h.facts, zoneOf(h.facts, p.addresses[h]), peer)
		}
		if len(missing) > 0 {
			commands = append(commands, missing...)
			blocked = append(blocked, peer)
		}
	}
	commands = append(commands, missingTunnelCommands(h.facts)...)
	if len(commands) == 0 {
		return
	}

	p.addStep(step{
		host:         h,
		needsConsent: true,
		text:         fmt.Sprintf("open %s in %s to %s", portsText(), h.facts.firewall, describePeers(blocked)),
		script:       strings.Join(commands, "\n"),
	})
}

// missingUFWCommands returns the commands still needed to open the cluster's ports to a peer in ufw.
func missingUFWCommands(f facts, peer netip.Addr) (commands []string) {
	for _, ports := range clusterPorts() {
		rule := fmt.Sprintf("allow from %s to any port %d:%d proto %s", peer, ports.first, ports.last, ports.protocol)
		toAll := fmt.Sprintf("ufw allow %d:%d/%s", ports.first, ports.last, ports.protocol)
		if !hasUFWRule(f, "ufw "+rule) && !hasUFWRule(f, toAll) {
			commands = append(commands, "ufw prepend "+rule) // before a rule that keeps strangers out
		}
	}
	return commands
}

// missingFirewalldCommands returns the commands still needed to open the cluster's ports to a peer in a firewalld zone.
// Each rule is added both at runtime and permanently, because a reload would drop other programs' runtime rules.
func missingFirewalldCommands(f facts, zone string, peer netip.Addr) (commands []string) {
	family := "ipv4"
	if peer.Is6() {
		family = "ipv6"
	}

	for _, ports := range clusterPorts() {
		rule := fmt.Sprintf(`rule family="%s" source address="%s" port port="%d-%d" protocol="%s" accept`,
			family, peer, ports.first, ports.last, ports.protocol)
		command := "firewall-cmd --zone " + shellcmd.Word(zone) + " --add-rich-rule " + shellcmd.Word(rule)
		if !slices.Contains(f.firewallRules, "runtime "+zone+" "+rule) {
			commands = append(commands, command)
		}
		if !slices.Contains(f.firewallRules, "permanent "+zone+" "+rule) {
			commands = append(commands, command+" --permanent")
		}
	}
	return commands
}

// missingTunnelCommands returns the ufw command, if still needed, that admits VXLAN traffic from the WireGuard links.
// firewalld needs none, because the daemon's own zone admits that traffic.
func missingTunnelCommands(f facts) []string {
	link := netstate.WireGuardPrefix + "+" // "+" is the wildcard of ufw
	rule := fmt.Sprintf("ufw allow in on %s to any port %d proto udp", link, vxlanPort)
	if f.firewall != "ufw" || hasUFWRule(f, rule) {
		return nil
	}
	return []string{rule}
}

// hasUFWRule reports whether the host has a ufw rule, with or without a comment.
func hasUFWRule(f facts, rule string) bool {
	return slices.ContainsFunc(f.firewallRules, func(existing string) bool {
		return existing == rule || strings.HasPrefix(existing, rule+" comment ")
	})
}

// zoneOf returns the firewalld zone in which packets for an address arrive. Behind 1:1 NAT no interface has the address,
// so the zone of the default route's interface is used.
func zoneOf(f facts, own netip.Addr) string {
	link := cmp.Or(f.linkOf(own), f.defaultLink)
	for _, line := range f.zones {
		if words := strings.Fields(line); len(words) > 1 && slices.Contains(words[1:], link) {
			return words[0]
		}
	}
	return f.defaultZone
}

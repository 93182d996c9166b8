package addhosts

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/util/shellcmd"
)

// The cluster's ports, as docs/reference/ports.md lists them.
const (
	firstTCP, lastTCP = 2386, 2388
	firstUDP, lastUDP = 4786, 4787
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
	return []portRange{{"tcp", firstTCP, lastTCP}, {"udp", firstUDP, lastUDP}}
}

// openings returns the commands still needed to open the cluster's ports to peer in a host's firewall. own is the host's address.
func openings(f facts, own, peer netip.Addr) (commands []string) {
	for _, ports := range clusterPorts() {
		switch f.get("firewall") {
		case "ufw":
			rule := fmt.Sprintf("allow from %s to any port %d:%d proto %s", peer, ports.first, ports.last, ports.protocol)
			toAll := fmt.Sprintf("ufw allow %d:%d/%s", ports.first, ports.last, ports.protocol)
			if !hasUFWRule(f, "ufw "+rule) && !hasUFWRule(f, toAll) {
				commands = append(commands, "ufw prepend "+rule) // before a rule that keeps strangers out
			}
		case "firewalld":
			zone, family := zoneOf(f, own), map[bool]string{false: "ipv4", true: "ipv6"}[peer.Is6()]
			rule := fmt.Sprintf(`rule family="%s" source address="%s" port port="%d-%d" protocol="%s" accept`, family, peer, ports.first, ports.last, ports.protocol)
			// Add both a runtime and a permanent rule. Loading the permanent rule with a reload would drop other programs' runtime rules.
			command := "firewall-cmd --zone " + shellcmd.Word(zone) + " --add-rich-rule " + shellcmd.Word(rule)
			if !slices.Contains(f["rule"], "runtime "+zone+" "+rule) {
				commands = append(commands, command)
			}
			if !slices.Contains(f["rule"], "permanent "+zone+" "+rule) {
				commands = append(commands, command+" --permanent")
			}
		}
	}
	return commands
}

// tunnelOpenings returns the commands that let decrypted traffic in. With firewalld, the daemon's own zone does that.
func tunnelOpenings(f facts) []string {
	link := netstate.WireGuardPrefix + "+"
	rule := fmt.Sprintf("ufw allow in on %s to any port %d proto udp", link, vxlanPort)
	if f.get("firewall") != "ufw" || hasUFWRule(f, rule) {
		return nil
	}
	return []string{rule}
}

func hasUFWRule(f facts, rule string) bool {
	return slices.ContainsFunc(f["rule"], func(has string) bool { return has == rule || strings.HasPrefix(has, rule+" comment ") })
}

// zoneOf returns the firewalld zone in which packets for an address arrive. Behind 1:1 NAT no interface has the address,
// so the uplink's zone is used.
func zoneOf(f facts, own netip.Addr) string {
	link := cmp.Or(f.linkOf(own), f.get("uplink"))
	for _, line := range f["zone"] {
		if words := strings.Fields(line); len(words) > 1 && slices.Contains(words[1:], link) {
			return words[0]
		}
	}
	return f.get("default-zone")
}

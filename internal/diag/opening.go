package diag

import (
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/docker/libnetwork/internal/kernel/survey"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/util/shellcmd"
)

// Opening describes traffic that a host firewall must accept. The traffic is identified by its link, by its destination
// port on the host, or by both.
type Opening struct {
	// Link is a link name pattern. It matches the output link if out is true, and otherwise the input link.
	Link string
	out  bool

	Protocol netstate.Protocol
	Ports    netstate.PortRange
	// Blocked is the part of Ports that a firewall drops, for messages.
	Blocked netstate.PortRange
	// Source, if valid, restricts the opening to one source address.
	Source netip.Addr
	// By names the chain that drops the traffic, unless it is the base chain.
	By string
	// Replies is true if the traffic consists of Source's replies to connections that this host has opened. Ports are then source ports.
	Replies bool
}

// PortText formats the port, or the first and last port of a range joined by separator.
func (o Opening) PortText(separator string) string {
	text := strconv.Itoa(int(o.Ports.First))
	if o.Ports.Last != o.Ports.First {
		text += separator + strconv.Itoa(int(o.Ports.Last))
	}
	return text
}

// interfaceWord returns the link pattern in the syntax of iptables and ufw, quoted for the shell.
func (o Opening) interfaceWord() string {
	if prefix, wildcard := strings.CutSuffix(o.Link, "*"); wildcard {
		return shellcmd.Word(prefix + "+")
	}
	return shellcmd.Word(o.Link)
}

// ufw returns the ufw command that accepts the traffic. A rule for one source is prepended, so that it precedes a ban.
func (o Opening) ufw() string {
	from := "from " + o.Source.String() // used only if there is a source
	if o.Link != "" {
		from = "in on " + o.interfaceWord() + " " + from
	}

	switch {
	case o.Replies:
		return fmt.Sprintf("ufw prepend allow %s port %s proto %s", from, o.PortText(":"), o.Protocol)
	case o.Source.IsValid():
		return fmt.Sprintf("ufw prepend allow %s to any port %s proto %s", from, o.PortText(":"), o.Protocol)
	case o.Link == "": // some ports, on any link
		return fmt.Sprintf("ufw allow %s/%s", o.PortText(":"), o.Protocol)
	case o.Protocol != 0: // some ports, on one link
		return fmt.Sprintf("ufw allow in on %s to any port %s proto %s", o.interfaceWord(), o.PortText(":"), o.Protocol)
	case o.out: // all traffic that leaves through the link
		return "ufw route allow out on " + o.interfaceWord()
	}
	return "ufw route allow in on " + o.interfaceWord()
}

// iptables returns the matches and the target of an iptables rule that accepts the traffic.
func (o Opening) iptables() string {
	from := "-s " + o.Source.String() // used only if there is a source
	if o.Link != "" {
		from = "-i " + o.interfaceWord() + " " + from
	}

	switch {
	case o.Replies:
		return fmt.Sprintf("%s -m conntrack --ctstate ESTABLISHED -j ACCEPT", from)
	case o.Source.IsValid():
		return fmt.Sprintf("%s -p %s --dport %s -j ACCEPT", from, o.Protocol, o.PortText(":"))
	case o.Link == "": // some ports, on any link
		return fmt.Sprintf("-p %s --dport %s -j ACCEPT", o.Protocol, o.PortText(":"))
	case o.Protocol != 0: // some ports, on one link
		return fmt.Sprintf("-i %s -p %s --dport %s -j ACCEPT", o.interfaceWord(), o.Protocol, o.PortText(":"))
	case o.out: // all traffic that leaves through the link
		return "-o " + o.interfaceWord() + " -j ACCEPT"
	}
	return "-i " + o.interfaceWord() + " -j ACCEPT"
}

// nft returns the nftables rules that accept the traffic.
func (o Opening) nft() []string {
	switch {
	case o.Source.IsValid():
		family := "ip"
		if o.Source.Is6() {
			family = "ip6"
		}
		from := fmt.Sprintf("%s saddr %s", family, o.Source)
		if o.Link != "" {
			from = fmt.Sprintf("iifname %q %s", o.Link, from)
		}
		if o.Replies {
			return []string{from + " ct state established accept"}
		}
		return []string{fmt.Sprintf("%s %s dport %s accept", from, o.Protocol, o.PortText("-"))}
	case o.Link == "": // some ports, on any link
		return []string{fmt.Sprintf("%s dport %s accept", o.Protocol, o.PortText("-"))}
	case o.Protocol != 0: // some ports, on one link
		return []string{fmt.Sprintf("iifname %q %s dport %s accept", o.Link, o.Protocol, o.PortText("-"))}
	case o.out: // all traffic that leaves through the link
		return netstate.LinkPatterns{o.Link}.NFTRules("oifname")
	}
	return netstate.LinkPatterns{o.Link}.NFTRules("iifname")
}

// OpenCommand returns a shell command that makes chain c accept the given traffic. The new rules are inserted before
// the rule with index "first", or appended if that index is -1. The command uses ufw if ufw manages the chain. It never
// deletes or reloads anything.
func (s *Scene) OpenCommand(c survey.Chain, first int, openings []Opening) string {
	var commands []string
	beforeUFW := slices.ContainsFunc(openings, func(o Opening) bool { return o.Source.IsValid() && o.By != "" && !strings.HasPrefix(o.By, "ufw") }) // as fail2ban's chains are
	switch program := s.iptablesOf(c); {
	case !beforeUFW && (c.Beside("ufw-user-"+c.Hook) || c.Beside("ufw6-user-"+c.Hook)):
		for _, o := range openings {
			commands = append(commands, o.ufw())
		}
	case program != "":
		where := "-A " + c.Name
		if first >= 0 {
			where = fmt.Sprintf("-I %s %d", c.Name, first+1)
		}
		for _, o := range openings {
			commands = append(commands, program+" "+where+" "+o.iptables())
		}
	default:
		where := fmt.Sprintf("add rule %s %s %s ", c.Family, c.Table, c.Name)
		if first >= 0 {
			where = fmt.Sprintf("insert rule %s %s %s handle %d ", c.Family, c.Table, c.Name, c.Handle(first))
		}
		for _, o := range openings {
			for _, rule := range o.nft() {
				commands = append(commands, where+rule)
			}
		}
		return "nft " + shellcmd.Word(strings.Join(commands, "; "))
	}
	return strings.Join(commands, "; ")
}

// OfFirewalld reports whether a running firewalld manages the chain. Users should not be advised to edit such a chain.
// firewalld already accepts traffic on the links that we put in our firewalld zone, and a reload of firewalld would
// discard any rules added by hand.
func (s *Scene) OfFirewalld(c survey.Chain) bool {
	return c.Table == "firewalld" && s.Machine.Firewalld
}

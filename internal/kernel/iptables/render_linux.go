package iptables

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/netstate"
)

// entry is a firewall rule (an intent) and the network or endpoint that it belongs to.
type entry struct {
	owner  string
	intent netstate.Intent
}

func (e entry) split() (owner string, intent netstate.Intent) { return e.owner, e.intent }

// concerns reports whether the intent needs any iptables rules in this IP family.
func (f family) concerns(i netstate.Intent) bool {
	switch i.Kind {
	case netstate.Allow, netstate.Separate:
		return true
	}
	return i.Is6() == f.six
}

// rules returns the iptables rules that implement the intent in this IP family, or nil for an unknown kind of intent.
func (f family) rules(i netstate.Intent) []rule {
	switch i.Kind {
	case netstate.Inbound:
		rules := []rule{gate("-i " + i.Link), gate("-o " + i.Link), to(tableFilter, chainInbound, "-o "+i.Link, policyChain(i.Policy)).asGoto()}
		if i.Policy == netstate.Nothing { // it applies to established connections too
			return append(rules, to(tableFilter, chainKeep, "-o "+i.Link, chainConfined))
		}
		return append(rules, does(tableFilter, chainOutbound, "-i "+i.Link, "ACCEPT"))
	case netstate.Confine:
		return []rule{gate("-i " + i.Link), to(tableFilter, chainKeep, "-i "+i.Link, chainConfined)}
	case netstate.Allow:
		pair := "-i " + i.From + " -o " + i.Link
		return []rule{
			does(tableFilter, chainConfined, pair, "RETURN").first(),
			does(tableFilter, chainAllow, pair, "ACCEPT"),
		}
	case netstate.Separate:
		within := "-i " + i.Link + " -o " + i.Link
		return []rule{gate(within), does(tableFilter, chainKeep, within, "DROP")}
	case netstate.Loopback:
		return []rule{
			does(tableRaw, chainRaw, "-i "+i.Link+" -d "+f.loopback, "DROP"),
			does(tableNAT, chainPost, "-s "+f.loopback+" -o "+i.Link, "MASQUERADE").first(),
		}
	case netstate.Hairpin:
		return []rule{
			to(tableNAT, chainPost, fmt.Sprintf("-s %s -o %s", i.Prefix, i.Link), chainHome).asGoto().first(),
			// The next two rules drop packets that conntrack considers invalid, unless they stay on the bridge. Such a
			// packet, for example a late RST, gets no SNAT and would leave with the container's own address.
			does(tableFilter, chainUnknown, fmt.Sprintf("-s %s -o %s", i.Prefix, i.Link), "RETURN").first(),
			does(tableFilter, chainUnknown, fmt.Sprintf("-s %s -i %s", i.Prefix, i.Link), "DROP"),
		}
	case netstate.Masquerade:
		source := "-s " + i.Prefix.String()
		if i.Source.IsValid() {
			return []rule{does(tableNAT, chainSource, source, "SNAT").with("--to-source " + i.Source.String()).first()}
		}
		return []rule{does(tableNAT, chainSource, source, "MASQUERADE")}
	case netstate.Publish:
		return []rule{publish(i)}
	case netstate.Open:
		return []rule{does(tableFilter, chainOpen, fmt.Sprintf("-d %s %s", i.Target, service(i)), "ACCEPT")}
	}
	return nil
}

// gate returns the rule that admits the matching packets to our forward chains. It must precede [selectAll].
func gate(match string) rule {
	return to(tableFilter, chainOwn, match, chainOperators).asGoto().first()
}

// publish returns the DNAT rule for a published port or range. For a range the target has no port, so each port maps to
// itself.
func publish(i netstate.Intent) rule {
	chain, match, target := chainAddress, service(i), i.Target.String()
	if i.Wildcard() {
		chain = chainAny
	} else {
		match = fmt.Sprintf("-d %s %s", i.Host, match)
	}
	if i.Port != i.PortEnd {
		chain = chainRange
	} else {
		target = netip.AddrPortFrom(i.Target, i.TargetPort).String()
	}
	return does(tableNAT, chain, match, "DNAT").with("--to-destination " + target)
}

func service(i netstate.Intent) string {
	text := fmt.Sprintf("-p %s -m %s --dport %d", i.Protocol, i.Protocol, i.Port)
	if i.PortEnd != i.Port {
		text += fmt.Sprintf(":%d", i.PortEnd)
	}
	return text
}

// claim returns a key for the resource that the intent needs exclusively, such as a host port. The key is a copy of the
// intent, without the fields that do not identify the resource. The ok result is false if the intent needs no exclusive
// resource.
func claim(i netstate.Intent) (key netstate.Intent, ok bool) {
	switch {
	case i.Kind == netstate.Inbound:
		i.Policy = ""
	case i.Kind == netstate.Publish:
		i.Target, i.TargetPort = netip.Addr{}, 0
	case i.Kind == netstate.Masquerade && i.Source.IsValid():
		i.Source = netip.Addr{}
	default:
		return i, false
	}
	return i, true
}

func ranges(i netstate.Intent) bool { return i.Kind == netstate.Publish && i.Port != i.PortEnd }

// overlap reports whether two published ranges share a port, in which case rule order would decide between them.
func overlap(a, b netstate.Intent) bool {
	shareAddress := a.Host.Is4() == b.Host.Is4() && (a.Host == b.Host || a.Wildcard() || b.Wildcard())
	return a.Protocol == b.Protocol && shareAddress && a.Port <= b.PortEnd && b.Port <= a.PortEnd
}

// maxComment is the maximum length of a rule comment in bytes: for iptables-nft, NFT_USERDATA_MAXLEN
// (include/uapi/linux/netfilter/nf_tables.h) minus the header and the NUL.
const maxComment = 253

// comment returns the iptables comment that identifies the entry's rules: its owner and intent, separated by a space.
func (e entry) comment() string { return e.owner + " " + e.intent.String() }

func (e entry) compare(other entry) int { return strings.Compare(e.comment(), other.comment()) }

// parseComment recovers an entry from its iptables comment, and reports whether the text was such a comment.
func parseComment(text string) (entry, bool) {
	owner, text, _ := strings.Cut(text, " ")
	intent, err := netstate.ParseIntent(text)
	return entry{owner, intent}, err == nil
}

// check returns an error if the entry cannot be written as an iptables rule, or if iptables would misinterpret it.
func (e entry) check() error {
	if e.owner == "" || !plain(e.owner) {
		return fmt.Errorf("owner %q: want characters that need no quotes", e.owner)
	}
	if parsed, err := netstate.ParseIntent(e.intent.String()); err != nil {
		return err
	} else if parsed != e.intent {
		return fmt.Errorf("%+v: has fields that the kind %q does not use", e.intent, e.intent.Kind)
	}
	if len(familyOf(e.intent.Is6()).rules(e.intent)) == 0 {
		return fmt.Errorf("there are no rules for the kind %q", e.intent.Kind)
	}
	for _, link := range []string{e.intent.Link, e.intent.From} {
		if len(link) >= unix.IFNAMSIZ || !plain(link) || strings.HasPrefix(link, "-") || strings.HasPrefix(link, "!") {
			return fmt.Errorf("link %q: iptables does not accept this name; rename it", link)
		}
		if strings.HasSuffix(link, "+") {
			return fmt.Errorf("link %q: iptables treats a trailing plus sign as a wildcard; rename it", link)
		}
	}
	if e.intent.Host.Zone() != "" || e.intent.Target.Zone() != "" || e.intent.Source.Zone() != "" {
		return errors.New("addresses have no zone here")
	}
	if n := len(e.comment()); n > maxComment {
		return fmt.Errorf("owner %q: makes a comment of %d bytes, of %d at most", e.owner, n, maxComment)
	}
	return nil
}

// plain reports whether a word needs no quoting in iptables-restore input.
func plain(word string) bool {
	return !strings.ContainsFunc(word, func(r rune) bool {
		return r <= ' ' || r > '~' || strings.ContainsRune("\"'\\#;", r)
	})
}

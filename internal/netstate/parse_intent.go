package netstate

import (
	"fmt"
	"net/netip"
	"strconv"
	"strings"
)

// ParseIntent parses the output of Intent.String, and rejects any other text. Backends store that text with an intent's
// rules so that they can recognize them later.
func ParseIntent(text string) (Intent, error) {
	original, isCopy := strings.CutPrefix(text, copyPrefix)
	fields := strings.Fields(original)
	if len(fields) == 0 {
		return Intent{}, fmt.Errorf("intent %q: is empty", text)
	}
	p := &intentParser{fields: fields[1:]}
	intent := p.intent(IntentKind(fields[0]))
	intent.Copy = isCopy
	if len(p.fields) > 0 {
		p.fail("%d words too many", len(p.fields))
	}
	if p.err == nil && intent.String() != text {
		p.fail("is not in the one form there is, %q", intent)
	}
	if p.err != nil {
		return Intent{}, fmt.Errorf("intent %q: %w", text, p.err)
	}
	return intent, nil
}

// intentParser consumes an intent's text word by word, and keeps the first error.
type intentParser struct {
	fields []string
	err    error
}

func (p *intentParser) fail(format string, args ...any) {
	if p.err == nil {
		p.err = fmt.Errorf(format, args...)
	}
}

func (p *intentParser) intent(kind IntentKind) Intent {
	i := Intent{Kind: kind}
	switch kind {
	case Inbound:
		i.IPv6, i.Link, i.Policy = p.family(), p.next(), p.policy()
	case Confine:
		i.IPv6, i.Link = p.family(), p.next()
	case Allow:
		i.From = p.next()
		p.word("to")
		i.Link = p.next()
	case Trace, Loopback, Separate, Guard, Bound, Encrypting, Meter, Relay, Isolate, ServeDHCP:
		i.Link = p.next()
	case Sender:
		i.Link, i.MAC, i.Source = p.next(), p.mac(), p.address()
	case LocalGateway:
		p.localGateway(&i)
	case Count:
		i.Link, i.MAC, i.Account = p.next(), p.mac(), p.account()
	case Tunneled:
		i.TunnelID = p.number(LastTunnelID)
		p.word("port")
		i.Port = uint16(p.number(1<<16 - 1))
		i.Encrypted, i.Channeled = p.flag("encrypted"), p.flag("channeled")
	case Admit:
		i.Source = p.address()
		p.word("to")
		i.TunnelID = p.number(LastTunnelID)
	case Hairpin:
		i.Prefix = p.prefix()
		p.word("on")
		i.Link = p.next()
	case Masquerade:
		i.Prefix = p.prefix()
		if len(p.fields) > 0 {
			p.word("as")
			i.Source = p.address()
		}
	case Publish:
		i.Protocol = p.protocol()
		i.Host, i.Port, i.PortEnd = p.ports()
		p.word("to")
		i.Target, i.TargetPort, _ = p.ports()
	case Open, FilterClients, AllowClients, FilterProxy, AllowProxy:
		p.portRule(&i)
	case Covered:
		i.Target = p.address()
	case Restrict, Share, Permit, PermitPorts:
		p.restriction(&i)
	case Egress, Enforce, Audit, Reach, Resolve, Await, Settled, Narrow, Internet, Exclude, CheckNames:
		p.egress(&i)
	default:
		p.fail("there is no kind %q", kind)
	}
	return i
}

func (p *intentParser) portRule(i *Intent) {
	i.Protocol = p.protocol()
	i.Target, i.Port, i.PortEnd = p.ports()
	if i.Kind == AllowClients || i.Kind == AllowProxy {
		p.word("from")
		i.Prefix = p.prefix()
	}
}

func (p *intentParser) localGateway(i *Intent) {
	i.Link = p.next()
	if p.flag("address") {
		i.Source = p.address()
		return
	}
	p.word("mac")
	i.MAC = p.mac()
}

// restriction parses the fields of a firewall rule that belongs to an ingress or egress policy.
func (p *intentParser) restriction(i *Intent) {
	switch i.Kind {
	case Enforce, Audit, CheckNames:
	case Restrict, Egress:
		i.Link = p.next()
		p.word("place")
		i.Place = p.place(MostPolicies - 1)
	case Share:
		i.Link = p.next()
		p.word("then")
		i.Place = p.place(MostPolicies)
		p.word("with")
		i.Sources = p.policyNumber()
	case Permit:
		if len(p.fields) > 0 && strings.Contains(p.fields[0], "/") {
			i.Prefix = p.prefix()
		} else {
			i.Source = p.address()
		}
	default:
		protocol, ports, _ := strings.Cut(p.next(), ":")
		if protocol != anyProtocol && protocol != icmpName {
			first, last, ranged := strings.Cut(ports, "-")
			if !ranged {
				last = first
			}
			i.Protocol, i.Port, i.PortEnd = p.protocolOf(protocol), p.portOf(first), p.portOf(last)
			if i.PortEnd < i.Port {
				p.fail("%q: the range ends before it begins", ports)
			}
		} else if protocol == icmpName {
			i.Protocol = ICMP
		}
	}
	p.word("by")
	i.PolicyNumber = p.policyNumber()
}

func (p *intentParser) place(last int) int {
	text := p.next()
	place, err := strconv.Atoi(text)
	if err != nil || place < 0 || place > last {
		p.fail("%q: want a number from 0 to %d", text, last)
	}
	return place
}

func (p *intentParser) policyNumber() uint32 {
	text := p.next()
	number, err := strconv.ParseUint(text, 16, 32)
	if err != nil {
		p.fail("%q: is no number of a policy", text)
	}
	return uint32(number)
}

func (p *intentParser) account() uint32 {
	p.word("for")
	text := p.next()
	number, err := strconv.ParseUint(text, 10, 32)
	if err != nil || number == 0 {
		p.fail("%q: is no account", text)
	}
	return uint32(number)
}

func (p *intentParser) portOf(text string) uint16 {
	number, err := strconv.ParseUint(text, 10, 16)
	if err != nil || number == 0 {
		p.fail("%q: is no port", text)
	}
	return uint16(number)
}

func (p *intentParser) next() string {
	if len(p.fields) == 0 {
		p.fail("ends too early")
		return ""
	}
	word := p.fields[0]
	p.fields = p.fields[1:]
	return word
}

// flag consumes word if it comes next, and reports whether it did.
func (p *intentParser) flag(word string) bool {
	if len(p.fields) == 0 || p.fields[0] != word {
		return false
	}
	p.fields = p.fields[1:]
	return true
}

func (p *intentParser) word(want string) {
	if got := p.next(); got != want {
		p.fail("%q: want %q", got, want)
	}
}

func (p *intentParser) family() bool {
	got := p.next()
	if got != family(false) && got != family(true) {
		p.fail("%q: is no address family", got)
	}
	return got == family(true)
}

func (p *intentParser) policy() Policy {
	policy := Policy(p.next())
	switch policy {
	case Published, Opened, Everything, Nothing:
	default:
		p.fail("there is no policy %q", policy)
	}
	return policy
}

func (p *intentParser) protocol() Protocol { return p.protocolOf(p.next()) }

func (p *intentParser) protocolOf(got string) Protocol {
	for _, protocol := range []Protocol{TCP, UDP, SCTP} {
		if got == protocol.String() {
			return protocol
		}
	}
	p.fail("%q: is no protocol with ports", got)
	return 0
}

func (p *intentParser) prefix() netip.Prefix {
	prefix, err := netip.ParsePrefix(p.next())
	if err != nil {
		p.fail("%w", err)
	}
	return prefix
}

func (p *intentParser) number(most int) int {
	n, err := strconv.Atoi(p.next())
	if err != nil || n < 1 || n > most {
		p.fail("want a number from 1 to %d", most)
		return 0
	}
	return n
}

func (p *intentParser) address() netip.Addr {
	address, err := netip.ParseAddr(p.next())
	if err != nil {
		p.fail("%w", err)
	}
	return address
}

func (p *intentParser) mac() MAC {
	mac, err := ParseMAC(p.next())
	if err != nil {
		p.fail("%w", err)
	}
	return mac
}

// ports parses an address followed by a port or a port range.
func (p *intentParser) ports() (address netip.Addr, first, last uint16) {
	text, end := p.next(), ""
	if i := strings.LastIndexByte(text, '-'); i >= 0 {
		text, end = text[:i], text[i+1:]
	}
	start, err := netip.ParseAddrPort(text)
	if err != nil {
		p.fail("%w", err)
		return address, 0, 0
	}
	last = start.Port()
	if end != "" {
		number, err := strconv.ParseUint(end, 10, 16)
		if err != nil || uint16(number) <= start.Port() {
			p.fail("%q: is no last port of a range that begins with %d", end, start.Port())
		}
		last = uint16(number)
	}
	return start.Addr(), start.Port(), last
}

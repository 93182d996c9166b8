package cnm

import (
	"net/netip"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/docker/libnetwork/internal/netstate"
)

// Egress turns a Policy into an egress policy, which restricts the outbound connections of the selected containers on
// all their networks.
type Egress struct {
	// Allow lists the destinations that the selected containers may connect to. An empty list allows none.
	Allow []Destination `json:"allow,omitempty"`
	// Audit makes the policy log the traffic that it does not allow, instead of dropping it.
	Audit bool `json:"audit,omitempty"`
	// KeepOpen is how long the firewall keeps allowing an IP address that an allowed DNS name resolved to, counted from
	// the last DNS answer or packet. It ranges from 5 minutes to 30 days; zero means 5 minutes. An answer with a longer
	// TTL keeps the address allowed for that TTL, up to a day.
	KeepOpen time.Duration `json:"keepOpen,omitempty"`
}

// Destination is one target that an egress policy allows. Exactly one of Everything, Prefix, Name, Labels and Service is
// set. It is encoded in JSON as its String form.
type Destination struct {
	// Everything matches every address and every DNS name.
	Everything bool
	Prefix     netip.Prefix
	// Name is a DNS name in lower case, without a final dot. "*.example.org" matches all names below that domain, and "*" any name.
	Name string
	// Labels matches the containers that have all of these labels. The Network field says which network is searched.
	Labels map[string]string
	// Service matches the backends of the named service. The Network field says which network the service is in.
	Service string
	// Ports restricts the allowed ports. The zero value allows all ports of all protocols.
	Ports PolicyPorts
	// Lookup allows DNS queries for Name but no connections to its addresses, as needed for SRV, TXT and MX records.
	Lookup bool
	// Network names the network in which Labels or Service are matched. Empty means the policy's own network.
	Network string
}

const (
	destinationService = "service:"
	destinationLookup  = "lookup:"
	// maxKeepOpen is the maximum of Egress.KeepOpen. Every supported kernel accepts a timeout this long.
	maxKeepOpen = 30 * 24 * time.Hour
	// widestNameRange is the maximum size of a port range in a destination that is a DNS name. The size is limited
	// because each resolved address needs one firewall entry per port.
	widestNameRange = 64
	// maxDomain is the maximum length of a DNS name in text form (RFC 1035 section 2.3.4).
	maxDomain = 253
)

// ParseEgress parses the destinations of an egress policy. The single word "none" allows no destination.
func ParseEgress(allow []string, audit bool) (*Egress, error) {
	out := &Egress{Audit: audit}
	for _, text := range allow {
		if text = strings.TrimSpace(text); text == PolicyNobody {
			if len(allow) > 1 {
				return nil, invalid("allow none allows no destination, and the other destinations contradict that; name one or the other")
			}
			break
		}
		d, err := ParseDestination(text)
		if err != nil {
			return nil, err
		}
		out.Allow = append(out.Allow, d)
	}
	return out, nil
}

// ParseKeepOpen parses a duration for Egress.KeepOpen. An empty string yields zero.
func ParseKeepOpen(text string) (time.Duration, error) {
	if text == "" {
		return 0, nil
	}
	d, err := time.ParseDuration(text)
	if err != nil || d < netstate.GrantIdleTime || d > maxKeepOpen {
		return 0, invalid("keep-open %q: want a duration from 5m to 720h, such as 30m or 24h", text)
	}
	return d, nil
}

// KeepOpenText formats KeepOpen in the syntax of ParseKeepOpen.
func (e *Egress) KeepOpenText() string {
	if e.KeepOpen == 0 {
		return ""
	}
	return strings.Replace(strings.Replace(e.KeepOpen.String(), "m0s", "m", 1), "h0m", "h", 1)
}

// ParseDestination reads TARGET, TARGET:PORTS or "lookup:NAME". The target is a DNS name, an address, a subnet, labels, "service:NAME" or
// "all"; labels and services may follow "network:NAME,". The ports are as for ParsePolicyPorts, or "all".
func ParseDestination(text string) (d Destination, err error) {
	rest, network := text, ""
	if head, tail, found := strings.Cut(text, ","); found && strings.HasPrefix(head, policyNetwork) && !strings.Contains(head, "=") {
		if rest, network = strings.TrimSpace(tail), head[len(policyNetwork):]; network == "" {
			return Destination{}, invalid("destination %q: %w", text, errNoContainers())
		}
	}
	lookup := strings.HasPrefix(rest, destinationLookup) && !strings.Contains(rest, "=")
	if lookup {
		rest = rest[len(destinationLookup):]
	}
	target, ports, limited := cutPorts(rest)
	if d, err = parseTarget(target); err == nil && limited && ports != PolicyEverybody {
		d.Ports, err = ParsePolicyPorts(ports)
	}
	d.Lookup, d.Network = lookup, network
	if err == nil {
		err = d.check()
	} else if strings.HasPrefix(text, policyNetwork) && network == "" {
		err = errNoContainers()
	}
	if err != nil {
		return Destination{}, invalid("destination %q: %w", text, err)
	}
	return d, nil
}

// cutPorts splits text into target and ports at the last colon, unless that colon is part of an IPv6 address or of
// "service:".
func cutPorts(text string) (target, ports string, found bool) {
	i := strings.LastIndexByte(text, ':')
	_, notAddress := netip.ParseAddr(text)
	_, notPrefix := netip.ParsePrefix(text)
	if i < 0 || notAddress == nil || notPrefix == nil || strings.HasSuffix(text, "]") || text[:i+1] == destinationService {
		return text, "", false
	}
	return text[:i], text[i+1:], true
}

func parseTarget(text string) (d Destination, err error) {
	if name, is := strings.CutPrefix(text, destinationService); is {
		return Destination{Service: name}, nil
	}
	if strings.Contains(text, "=") {
		d.Labels, err = ParseSelector(text)
		return d, err
	}
	if text == PolicyEverybody {
		return Destination{Everything: true}, nil
	}
	bare := text
	if strings.HasPrefix(text, "[") && strings.HasSuffix(text, "]") {
		bare = text[1 : len(text)-1]
	}
	if address, err := netip.ParseAddr(bare); err == nil && address.Zone() == "" {
		address = address.Unmap()
		return Destination{Prefix: netip.PrefixFrom(address, address.BitLen())}, nil
	}
	if prefix, err := netip.ParsePrefix(bare); err == nil {
		return Destination{Prefix: prefix}, nil
	}
	return Destination{Name: strings.ToLower(strings.TrimSuffix(text, "."))}, nil
}

func errNoDestination() error {
	return invalid("want a DNS name such as example.org or *.example.org, an address, a subnet, labels such as app=db, service:NAME, lookup:NAME or all, " +
		"with optional ports as in example.org:443 or [2001:db8::1]:53/udp")
}

func errNoContainers() error {
	return invalid("want labels or a service behind the network, with optional ports, as in network:backend,app=db:5432 or network:backend,service:db")
}

// checkQualifiers returns an error if Lookup or Network is set on a kind of destination that does not support it.
func (d Destination) checkQualifiers() error {
	switch {
	case d.Network != "" && len(d.Labels) == 0 && d.Service == "":
		return errNoContainers()
	case !utf8.ValidString(d.Network):
		return invalid("the network's name is not UTF-8")
	case d.Lookup && (d.Name == "" || d.Ports != PolicyPorts{}):
		return invalid("want a DNS name without ports, as in lookup:_ldap._tcp.example.org")
	}
	return nil
}

func (d Destination) check() error {
	if err := d.checkQualifiers(); err != nil {
		return err
	}
	set := slices.DeleteFunc([]bool{d.Everything, d.Prefix.IsValid(), d.Name != "", len(d.Labels) > 0, d.Service != ""}, func(is bool) bool { return !is })
	if len(set) != 1 || d.Prefix.Addr().Is4In6() {
		return errNoDestination()
	}
	if d.Ports != (PolicyPorts{}) {
		if err := d.Ports.check(); err != nil {
			return err
		}
	}
	switch {
	case d.Prefix != d.Prefix.Masked():
		return invalid("has host bits set; want %s for the address, or %s for the subnet", d.Prefix.Addr(), d.Prefix.Masked())
	case d.Service != "" && strings.ContainsAny(d.Service, ":="):
		return errNoDestination()
	case d.Service != "":
		return CheckHostName(d.Service)
	case d.Name != "":
		return d.checkName()
	}
	return CheckSelector(d.Labels)
}

func (d Destination) checkName() error {
	domain, wildcard := strings.CutPrefix(d.Name, "*.")
	switch last := domain[strings.LastIndexByte(domain, '.')+1:]; {
	case d.Ports.PortEnd-d.Ports.Port >= widestNameRange:
		return invalid("a DNS name takes a range of at most %d ports; omit the ports to allow all", widestNameRange)
	case d.Name == "*":
	case !PlainDomain(domain) || strings.Trim(last, "0123456789") == "":
		return errNoDestination()
	case !wildcard && last == domain:
		return invalid("is not a full DNS name; for a container write name=%[1]s, and for a service service:%[1]s", domain)
	}
	return nil
}

// PlainDomain reports whether a DNS name has only labels of lower-case letters, digits, '-' and '_'.
func PlainDomain(name string) bool {
	for label := range strings.SplitSeq(name, ".") {
		odd := strings.ContainsFunc(label, func(r rune) bool {
			letter, digit := r >= 'a' && r <= 'z', r >= '0' && r <= '9'
			return !letter && !digit && r != '-' && r != '_'
		})
		if odd || label == "" || len(label) > maxPolicyName {
			return false
		}
	}
	return len(name) <= maxDomain
}

// String formats the destination in the syntax of ParseDestination.
func (d Destination) String() string {
	switch {
	case d.Lookup:
		return destinationLookup + d.unqualified()
	case d.Network != "":
		return policyNetwork + d.Network + "," + d.unqualified()
	}
	return d.unqualified()
}

func (d Destination) unqualified() string {
	target, limited := d.Name, d.Ports != PolicyPorts{}
	switch {
	case d.Everything:
		target = PolicyEverybody
	case d.Service != "":
		target = destinationService + d.Service
	case len(d.Labels) > 0:
		if target = FormatSelector(d.Labels); !limited && (strings.Contains(target, ":") || strings.HasSuffix(target, "]")) {
			return target + ":" + PolicyEverybody
		}
	case d.Prefix.IsValid():
		target = d.Prefix.String()
		if d.Prefix.IsSingleIP() {
			target = d.Prefix.Addr().String()
		}
		if limited && d.Prefix.Addr().Is6() {
			target = "[" + target + "]"
		}
	}
	if limited {
		return target + ":" + d.Ports.String()
	}
	return target
}

// MarshalText implements encoding.TextMarshaler.
func (d Destination) MarshalText() ([]byte, error) { return []byte(d.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (d *Destination) UnmarshalText(text []byte) (err error) {
	*d, err = ParseDestination(string(text))
	return err
}

// Texts returns the allowed destinations in text form. The result is never nil.
func (e *Egress) Texts() []string {
	out := make([]string, len(e.Allow))
	for i, d := range e.Allow {
		out[i] = d.String()
	}
	return out
}

// checkEgress validates an egress policy. Destinations are stored as text, so each must survive a round trip through
// String and ParseDestination.
func (p *Policy) checkEgress() error {
	if len(p.From)+len(p.Ports) > 0 {
		return invalid("an egress policy has no sources or ports of its own; write ports behind each destination, as in example.org:443")
	}
	for _, d := range p.Egress.Allow {
		if err := d.check(); err != nil {
			return invalid("destination %q: %w", d, err)
		}
		if read, err := ParseDestination(d.String()); err != nil || read.Service != d.Service || read.Ports != d.Ports || read.Network != d.Network {
			return invalid("destination %q: %w", d, errNoDestination())
		}
	}
	if p.Egress.KeepOpen != 0 && !slices.ContainsFunc(p.Egress.Allow, func(d Destination) bool { return d.Name != "" }) {
		return invalid("keep-open is for DNS names, and the policy allows none")
	}
	_, err := ParseKeepOpen(p.Egress.KeepOpenText())
	return err
}

// egressString formats an egress policy in command-line syntax.
func (p *Policy) egressString() string {
	text := "egress"
	if len(p.To) > 0 {
		text += " for " + FormatSelector(p.To)
	}
	allow := p.Egress.Texts()
	if len(allow) == 0 {
		allow = []string{PolicyNobody}
	}
	text += " allow " + strings.Join(allow, " ")
	if p.Egress.KeepOpen != 0 {
		text += " keep-open " + p.Egress.KeepOpenText()
	}
	if p.Egress.Audit {
		text += " (audit)"
	}
	return text
}

package cnm

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/docker/libnetwork/internal/netstate"
)

// Policy restricts inbound traffic to containers of a network. A container that no policy selects accepts all traffic.
// A selected container accepts only the sources and ports that one of its policies allows, and replies to its own
// connections. If Egress is set, the policy restricts outbound traffic instead.
type Policy struct {
	// Name is unique in the network.
	Name    string    `json:"name"`
	Created time.Time `json:"created"`
	// Labels are key-value metadata of the policy itself. They do not affect which traffic it allows.
	Labels map[string]string `json:"labels,omitempty"`
	// Number identifies the policy in firewall rules. It is zero until [Network.NumberPolicies] assigns it.
	Number uint32 `json:"number"`
	// To selects the containers that the policy applies to: those with all of these labels. If To is empty, the policy
	// applies to all containers in the network.
	To map[string]string `json:"to,omitempty"`
	// From lists the allowed sources. An empty list allows none.
	From []PolicyPeer `json:"from,omitempty"`
	// Ports lists the allowed destination ports. An empty list allows all traffic.
	Ports []PolicyPorts `json:"ports,omitempty"`
	// Source is the absolute path of the file that declared the policy. It is empty if the policy came from no file.
	Source string `json:"source,omitempty"`
	// Egress, if not nil, makes this an egress policy. From and Ports must then be empty.
	Egress *Egress `json:"egress,omitempty"`
}

// PolicyPeer is a traffic source that a policy allows. Exactly one of its fields is set.
type PolicyPeer struct {
	// Everybody matches any source that could reach the container without policies.
	Everybody bool `json:"everybody,omitempty"`
	// Labels matches containers in the same network that have all of these labels.
	Labels map[string]string `json:"labels,omitempty"`
	// Network is the name of a network whose containers are allowed as sources. Any source address in that network's
	// subnets is allowed too, unless the named network is the policy's own.
	Network string `json:"network,omitempty"`
	// Prefix matches any source address in this prefix.
	Prefix netip.Prefix `json:"prefix,omitzero"`
}

// PolicyPorts is an inclusive port range, Port to PortEnd, of one protocol. Both are zero for ICMP.
type PolicyPorts struct {
	Protocol uint8  `json:"protocol"` // IANA protocol number; ICMP includes ICMPv6
	Port     uint16 `json:"port,omitempty"`
	PortEnd  uint16 `json:"portEnd,omitempty"`
}

// Keywords in the text form of policies.
const (
	PolicyEverybody = "all"
	PolicyNobody    = "none"
	policyNetwork   = "network:"
	policyPing      = "icmp"
)

// ErrNoPorts is the error for an empty port list in a declaration. Such a list is refused because it looks like "no
// ports" but would allow all ports.
var ErrNoPorts = invalid("the list of ports is empty; omit it to allow all ports, or write from: [none] to allow nothing")

// ParsePolicy reads the sources and ports of a policy. Policy.Check validates the result.
func ParsePolicy(name string, from, ports []string) (p Policy, err error) {
	p.Name = name
	for _, text := range from {
		if text = strings.TrimSpace(text); text == PolicyNobody {
			if len(from) > 1 {
				return p, invalid("from none allows no source, and the other sources contradict that; name one or the other")
			}
			break
		}
		peer, err := ParsePolicyPeer(text)
		if err != nil {
			return p, err
		}
		p.From = append(p.From, peer)
	}
	for _, text := range ports {
		parsed, err := ParsePolicyPorts(text)
		if err != nil {
			return p, err
		}
		p.Ports = append(p.Ports, parsed)
	}
	return p, nil
}

// ParsePolicyPeer reads "all", "network:NAME", an address or a subnet, or labels as in "app=web,tier=front".
func ParsePolicyPeer(text string) (PolicyPeer, error) {
	if name, is := strings.CutPrefix(text, policyNetwork); is && name != "" {
		return PolicyPeer{Network: name}, nil
	}
	if text == PolicyEverybody {
		return PolicyPeer{Everybody: true}, nil
	}
	if strings.Contains(text, "=") {
		labels, err := ParseSelector(text)
		return PolicyPeer{Labels: labels}, err
	}
	if address, err := netip.ParseAddr(text); err == nil && address.Zone() == "" {
		address = address.Unmap()
		return PolicyPeer{Prefix: netip.PrefixFrom(address, address.BitLen())}, nil
	}
	prefix, err := netip.ParsePrefix(text)
	if err != nil || prefix.Addr().Is4In6() {
		return PolicyPeer{}, invalid("source %q: want labels such as app=web, an address, a subnet such as 10.0.0.0/8, network:NAME, %s or none", text, PolicyEverybody)
	}
	if prefix != prefix.Masked() {
		return PolicyPeer{}, invalid("source %q: has host bits set; want %s for the address, or %s for the subnet", text, prefix.Addr(), prefix.Masked())
	}
	return PolicyPeer{Prefix: prefix}, nil
}

// String formats the source in the syntax of ParsePolicyPeer.
func (p PolicyPeer) String() string {
	switch {
	case p.Everybody:
		return PolicyEverybody
	case p.Network != "":
		return policyNetwork + p.Network
	case p.Prefix.IsSingleIP():
		return p.Prefix.Addr().String()
	case p.Prefix.IsValid():
		return p.Prefix.String()
	}
	return FormatSelector(p.Labels)
}

// ParsePolicyPorts reads "80", "80/tcp", "8000-8100/udp" or "icmp".
func ParsePolicyPorts(text string) (PolicyPorts, error) {
	if strings.EqualFold(text, policyPing) {
		return PolicyPorts{Protocol: uint8(netstate.ICMP)}, nil
	}
	ports, name, given := strings.Cut(text, "/")
	first, last, ranged := strings.Cut(ports, "-")
	if !ranged {
		last = first
	}
	from, err := strconv.ParseUint(first, 10, 16)
	to, lastErr := strconv.ParseUint(last, 10, 16)
	protocols := []netstate.Protocol{netstate.TCP, netstate.UDP, netstate.SCTP}
	i := slices.IndexFunc(protocols, func(p netstate.Protocol) bool { return strings.EqualFold(p.String(), name) || !given })
	if err != nil || lastErr != nil || i < 0 {
		return PolicyPorts{}, invalid("port %q: want NUMBER[-NUMBER][/PROTOCOL] with tcp, udp or sctp, such as 80/tcp or 8000-8100/udp, or %s", text, policyPing)
	}
	p := PolicyPorts{Protocol: uint8(protocols[i]), Port: uint16(from), PortEnd: uint16(to)}
	return p, p.check()
}

// String formats the range in the syntax of ParsePolicyPorts.
func (p PolicyPorts) String() string {
	protocol := netstate.Protocol(p.Protocol)
	switch {
	case protocol == netstate.ICMP:
		return policyPing
	case p.PortEnd != p.Port:
		return fmt.Sprintf("%d-%d/%s", p.Port, p.PortEnd, protocol)
	}
	return fmt.Sprintf("%d/%s", p.Port, protocol)
}

func (p PolicyPorts) check() error {
	switch protocol := netstate.Protocol(p.Protocol); {
	case protocol == netstate.ICMP && p.Port == 0 && p.PortEnd == 0:
		return nil
	case protocol != netstate.TCP && protocol != netstate.UDP && protocol != netstate.SCTP:
		return invalid("protocol %s has no ports; want tcp, udp, sctp or %s", protocol, policyPing)
	case p.Port == 0:
		return invalid("port 0: want 1 to 65535")
	case p.PortEnd < p.Port:
		return invalid("ports %d to %d: the range ends before it begins", p.Port, p.PortEnd)
	}
	return nil
}

// Check validates a policy independently of its network. It is meant for user input: stored policies are loaded
// unchecked.
func (p *Policy) Check() error {
	if err := checkPolicyName(p.Name); err != nil {
		return err
	}
	if err := CheckSelector(p.To); err != nil {
		return Wrap("to", err)
	}
	if p.Egress != nil {
		return p.checkEgress()
	}
	for _, peer := range p.From {
		if err := CheckSelector(peer.Labels); err != nil {
			return Wrap("from", err)
		}
		set := 0
		for _, is := range []bool{peer.Everybody, len(peer.Labels) > 0, peer.Network != "", peer.Prefix.IsValid()} {
			if is {
				set++
			}
		}
		if set != 1 || peer.Prefix != peer.Prefix.Masked() {
			return invalid("source %+v: want labels, an address, a subnet, a network or any source", peer)
		}
	}
	for _, ports := range p.Ports {
		if err := ports.check(); err != nil {
			return err
		}
	}
	return nil
}

// maxPolicyName is the maximum length of a policy name in bytes, the same as for a DNS label (RFC 1035 section
// 2.3.4).
const maxPolicyName = 63

func checkPolicyName(name string) error {
	word := func(r rune) bool {
		return alphanumeric(r) || r == '-' || r == '_'
	}
	if name == "" || len(name) > maxPolicyName || strings.ContainsFunc(name, func(r rune) bool { return !word(r) }) {
		return invalid("policy %q: want a name of 1 to %d letters, digits, '-' and '_'", name, maxPolicyName)
	}
	return nil
}

// alphanumeric reports whether r is an ASCII letter or digit.
func alphanumeric(r rune) bool {
	letter := (r >= 'a' && r <= 'z') || (r >= 'A' && r <= 'Z')
	return letter || (r >= '0' && r <= '9')
}

// NumberPolicies assigns an unused Number to each new policy of the network. Cluster networks use the upper half of the
// range, because other hosts do not know which numbers this host's local networks use.
func (n *Network) NumberPolicies(v *View) { n.NumberPoliciesAmong(PolicyNumbers(v)) }

// PolicyNumbers returns the set of policy numbers in use in all networks.
func PolicyNumbers(v *View) map[uint32]bool {
	taken := make(map[uint32]bool)
	for _, n := range v.Networks() {
		for _, p := range n.Policies {
			taken[p.Number] = true
		}
	}
	return taken
}

// NumberPoliciesAmong is like NumberPolicies, but the caller supplies the set of policy numbers already in use. Each
// newly assigned number is added to the set, so one set can serve several networks in a row.
func (n *Network) NumberPoliciesAmong(taken map[uint32]bool) {
	const upper = 1 << 31
	for i := range n.Policies {
		p := &n.Policies[i]
		if p.Number != 0 {
			continue
		}
		sum := sha256.Sum256([]byte(n.ID + " " + p.Name))
		for next := binary.BigEndian.Uint32(sum[:]); p.Number == 0 || taken[p.Number]; next++ {
			p.Number = next &^ upper
			if n.Scope == Global {
				p.Number |= upper
			} else if p.Number >= FirstAllowListNumber {
				p.Number -= FirstAllowListNumber
			}
		}
		taken[p.Number] = true
	}
}

// String returns the policy's rule in command-line syntax.
func (p *Policy) String() string {
	if p.Egress != nil {
		return p.egressString()
	}
	from, ports := []string{PolicyNobody}, ""
	if len(p.From) > 0 {
		from = nil
	}
	for _, peer := range p.From {
		from = append(from, peer.String())
	}
	for _, one := range p.Ports {
		ports += " port " + one.String()
	}
	text := "from " + strings.Join(from, " ") + ports
	if len(p.To) > 0 {
		text = "to " + FormatSelector(p.To) + " " + text
	}
	return text
}

// Policy returns the network's policy with the given name, or nil if there is none.
func (n *Network) Policy(name string) *Policy {
	for i := range n.Policies {
		if n.Policies[i].Name == name {
			return &n.Policies[i]
		}
	}
	return nil
}

// LabelName is the implicit label that lets policies select a container by name. Unless set explicitly, its value lists
// the container's names in the network and the names of its services, one per line. It may be the only label of a
// container created by another runtime.
const LabelName = "name"

// names returns the endpoint's name, aliases and service, one per line, as the value of LabelName.
func (e *Endpoint) names() string {
	names := []string{e.Name}
	if e.Anonymous {
		names = nil // omit an anonymous endpoint's name, which is generated from IDs
	}
	return strings.Join(append(names, e.MemberOf()...), "\n")
}

// LabelsOf returns the labels that policies match an endpoint against. In order of precedence, these are its own
// labels, its sandbox's string labels, and the labels that its runtime reports.
func LabelsOf(ep *Endpoint, sb *Sandbox) map[string]string {
	out := map[string]string{LabelName: ep.names()}
	if ep.Labels[LabelCNIContainer] != "" && ep.Labels[LabelPodmanName] == "" {
		out[LabelRuntimeLabels] = LabelsUnavailable // CNI does not pass container labels
	}
	if sb != nil {
		if name := sb.Runtime.Name; name != "" && !slices.Contains(ep.MyAliases, name) {
			out[LabelName] = strings.TrimPrefix(out[LabelName]+"\n"+name, "\n")
		}
		for key, value := range sb.Runtime.Labels {
			out[sb.Runtime.Image.key(key)] = value
		}
		for key, value := range sb.Labels {
			if text, is := value.(string); is {
				out[key] = text
			}
		}
	}
	maps.Copy(out, ep.Labels)
	return out
}

// SharedNetworks returns the names of a container's networks, for matching against "network:NAME" sources in the
// policies of network n. If n spans several hosts, single-host networks are left out, because those differ from host to
// host.
func SharedNetworks(v *View, sandboxID string, n *Network) (names []string) {
	for _, ep := range v.Members(sandboxID) {
		if other := v.Network(ep.NetworkID); other != nil && (n.Scope != Global || other.Scope == Global) {
			names = append(names, other.Name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// Names reports whether a source in p.From selects a container by label or by network name. The container must be in
// the policy's network. The parameters are the container's labels and the names of its networks.
func (p *Policy) Names(labels map[string]string, networks []string) bool {
	return slices.ContainsFunc(p.From, func(peer PolicyPeer) bool {
		return (len(peer.Labels) > 0 && Selected(peer.Labels, labels)) || (peer.Network != "" && slices.Contains(networks, peer.Network))
	})
}

// Selected reports whether a selector (the "by" parameter) matches a container's labels (the "has" parameter). The
// container must have every label of the selector, with the same value. The container's LabelName value lists several
// names, one per line, and matches if any of them equals the selector's value.
func Selected(by, has map[string]string) bool {
	for key, value := range by {
		there, is := has[key]
		if key == LabelName && value != "" && slices.Contains(strings.Split(there, "\n"), value) {
			continue
		}
		if !is || !hasValue(there, value) {
			return false
		}
	}
	return true
}

// Package suggest generates policies that allow a set of recorded flows and no other traffic.
package suggest

import (
	"fmt"
	"maps"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
)

// Input holds the flows and context from which policies are suggested.
type Input struct {
	// For is the label selector of the containers to suggest policies for.
	For map[string]string
	// Name is the prefix of the suggested policies' names.
	Name string
	// Flows lists the flows that the daemon reported for the containers selected by Input.For.
	Flows []httpapi.Flow
	// Dropped makes the suggested policies also allow flows that existing policies have dropped.
	Dropped bool
	// Networks lists the names of this host's networks.
	Networks []string
	// Egress lists the existing egress policies.
	Egress []httpapi.Policy
	// Shared lists the cluster networks among Networks.
	Shared []string
}

// Suggestion holds the suggested policies. It has no networks if there were no flows.
type Suggestion struct {
	httpapi.Declaration
	// Notes tell the user what to check. They may contain untrusted text from containers, such as DNS names.
	Notes []string
}

// set is a set of strings.
type set = map[string]bool

type builder struct {
	Input
	// allow maps each network to the destinations that its suggested egress policy allows. Every network of a selected
	// container is a key, even if its set of destinations is empty.
	allow map[string]set
	// sources holds the sources of inbound connections to the selected containers. It is keyed by network, and then by
	// destination port.
	sources map[string]map[string]set
	// The "audits" set holds the existing policies, as NAME.NETWORK, that decided the verdict of a flow. The "named"
	// set holds the DNS names that the suggested policies allow so far. The "notes" set holds messages for the user.
	audits, named, notes set
	// keepOpen holds the KeepOpen setting for each network's suggested egress policy. KeepOpen is how long an address
	// from a DNS answer stays allowed. The value is the longest KeepOpen among the existing audit-mode policies whose
	// destinations were copied into the suggestion.
	keepOpen map[string]time.Duration
}

// Policies suggests policies that allow the flows in the input. Each network in which the selected containers have
// flows gets an egress policy. Networks in which they accepted connections also get ingress policies.
func Policies(in Input) (out Suggestion) {
	b := &builder{Input: in, allow: map[string]set{}, sources: map[string]map[string]set{}, audits: set{}, named: set{}, notes: set{}, keepOpen: map[string]time.Duration{}}
	for _, f := range in.Flows {
		b.add(f)
	}
	b.keepAudited()
	for _, f := range in.Flows {
		b.lookup(f)
	}
	for _, f := range in.Flows {
		if f.Protocol == httpapi.FlowLookup && !b.named[f.To.Name] {
			b.note("not allowed: %s, which was looked up without a connection", f.To.Name)
		}
	}
	out.Networks = make(map[string]httpapi.DeclaredNetwork)
	for network, allow := range b.allow {
		policies := b.ingress(network)
		keepOpen := (&cnm.Egress{KeepOpen: b.keepOpen[network]}).KeepOpenText()
		policies[in.Name+"-egress"] = httpapi.DeclaredPolicy{Egress: &httpapi.EgressRule{For: in.For, Allow: append([]string{}, sorted(allow)...), KeepOpen: keepOpen}}
		out.Networks[network] = httpapi.DeclaredNetwork{External: true, Policies: policies}
	}
	out.Notes = sorted(b.notes)
	return out
}

func sorted[T any](m map[string]T) []string { return slices.Sorted(maps.Keys(m)) }

func (b *builder) note(format string, values ...any) { b.notes[fmt.Sprintf(format, values...)] = true }

func (b *builder) add(f httpapi.Flow) {
	if f.Verdict == httpapi.FlowDropped && !b.Dropped {
		if f.Protocol != httpapi.FlowLookup {
			b.note("not allowed: %s to %s (%s), which was dropped", f.From.Name, f.To.Name, portText(f))
		}
		return
	}
	if home := b.home(f.From); home != "" {
		for _, policy := range f.Policies {
			b.audits[policy] = true
		}
		if f.Protocol != httpapi.FlowLookup {
			b.outbound(home, f)
		}
	}
	if b.home(f.To) != "" && b.selects(f.To, f.To.Network) {
		b.inbound(f)
	}
}

// lookup handles a flow that is a DNS query for a non-address record, such as SRV. It makes the suggested policy allow
// DNS queries for the name, but no connections to the name's addresses. It does nothing if the policy already allows
// the name.
func (b *builder) lookup(f httpapi.Flow) {
	name := f.To.Name
	if f.RecordType == "" || b.named[name] || !cnm.PlainDomain(name) {
		return
	}
	if home := b.home(f.From); home != "" && b.permit(home, cnm.Destination{Name: name, Lookup: true}) {
		b.named[name] = true
	}
}

// selects reports whether a policy in the given network can apply to the container at one end of a flow. The network
// must exist on this host, and the user's label selector must match the container in that network.
func (b *builder) selects(end httpapi.FlowEnd, network string) bool {
	return slices.Contains(end.SelectedIn, network) && slices.Contains(b.Networks, network)
}

// home returns the network in which to put a container's egress policy. The container is given as one end of a flow.
// The network must exist on this host, and the user's label selector must match the container in that network. If there
// is no such network, home returns "".
func (b *builder) home(end httpapi.FlowEnd) string {
	for _, network := range append([]string{end.Network}, end.SelectedIn...) {
		if b.selects(end, network) {
			b.destinations(network)
			return network
		}
	}
	if len(end.SelectedIn) > 0 {
		b.note("left out: %s, which matches only in networks of another host", end.Name)
	}
	return ""
}

func (b *builder) destinations(network string) set {
	if b.allow[network] == nil {
		b.allow[network] = set{}
	}
	return b.allow[network]
}

func portText(f httpapi.Flow) string {
	if f.Port == 0 {
		return f.Protocol
	}
	return fmt.Sprintf("%d/%s", f.Port, f.Protocol)
}

// portsOf converts a flow's protocol and port to the form used in policies. It returns false for a protocol that
// policies cannot express.
func portsOf(f httpapi.Flow) (cnm.PolicyPorts, bool) {
	ports, err := cnm.ParsePolicyPorts(portText(f))
	return ports, err == nil && ports.Port == f.Port // compare the ports, because a bare IP protocol number would be misread as a port
}

const dnsPort = 53

func (b *builder) outbound(home string, f httpapi.Flow) {
	to := f.To
	ports, valid := portsOf(f)
	if !valid {
		b.note("not allowed: protocol %s to %s, which needs a destination without ports", f.Protocol, to.Name)
		return
	}
	address := cnm.Destination{Prefix: netip.PrefixFrom(to.Address, to.Address.BitLen()), Ports: ports}
	switch {
	case to.Container != "" && b.selects(f.From, to.Network) && b.permit(to.Network, peer(to, ports)):
	case to.Container != "" && b.mayName(home, to.Network) && b.permit(home, peerIn(to, ports)):
	case to.Container != "":
		b.permit(home, address)
		b.note("%s is allowed by its address %s, which may change", to.Name, to.Address)
	case f.Port == dnsPort:
		// Do not allow port 53: these flows are mostly the embedded DNS server's own upstream queries, and a container
		// that can reach a DNS server directly can leak data through it.
		b.note("not allowed: the DNS server %s; allowed names resolve without it", address)
	default:
		byName := false
		for _, name := range to.Domains {
			// Accept only plain names: a container could query "*.example.org" literally, which a policy would treat as
			// a wildcard.
			if cnm.PlainDomain(name) && b.permit(home, cnm.Destination{Name: name, Ports: ports}) {
				byName, b.named[name] = true, true
			}
		}
		if _, public := cnm.PublicAddress(to.Address); !byName || !public || to.IsHost {
			b.permit(home, address)
		} else if f.Protocol == "udp" { // a UDP sender does not notice dropped packets, so it may never repeat the DNS lookup that would allow them
			b.note("restart %s after you apply this, unless it resolves %s again: earlier DNS answers open no address", f.From.Name, to.Name)
		}
	}
}

func peer(to httpapi.FlowEnd, ports cnm.PolicyPorts) cnm.Destination {
	if to.Service != "" {
		return cnm.Destination{Service: to.Service, Ports: ports}
	}
	return cnm.Destination{Labels: to.Selector, Ports: ports}
}

// peerIn returns an egress policy destination for a container that is not in the policy's own network. The destination
// names the container's network as well as its service or labels.
func peerIn(to httpapi.FlowEnd, ports cnm.PolicyPorts) cnm.Destination {
	d := peer(to, ports)
	d.Network = to.Network
	return d
}

// mayName reports whether a policy that belongs to the network "home" may refer to the network "other". The latter must
// exist on this host. A policy in a cluster network may refer only to cluster networks.
func (b *builder) mayName(home, other string) bool {
	return slices.Contains(b.Networks, other) && (slices.Contains(b.Shared, other) || !slices.Contains(b.Shared, home))
}

// permit adds an allowed destination to a network's egress policy, and reports whether it did. Policies store
// destinations as text, so permit rejects d unless parsing d.String() yields d again.
func (b *builder) permit(network string, d cnm.Destination) bool {
	read, err := cnm.ParseDestination(d.String())
	if err != nil || !reflect.DeepEqual(read, d) {
		return false
	}
	b.destinations(network)[d.String()] = true
	return true
}

// keepAudited copies the allowed destinations from the containers' existing audit-mode policies into the suggestion.
// Connections to those destinations are not recorded as flows, so the suggested policy would otherwise omit them, and
// block them once it is enforced.
func (b *builder) keepAudited() {
	for _, p := range b.Egress {
		title := p.Name + "." + p.Network
		if !p.Egress.Audit || len(p.Egress.Allow) == 0 {
			continue
		}
		applies := b.audits[title] || (b.allow[p.Network] != nil && cnm.Selected(p.Egress.For, b.For))
		if !applies {
			continue
		}
		for _, text := range p.Egress.Allow {
			b.destinations(p.Network)[text] = true
		}
		if keepOpen, err := cnm.ParseKeepOpen(p.Egress.KeepOpen); err == nil {
			b.keepOpen[p.Network] = max(b.keepOpen[p.Network], keepOpen)
		}
		b.note("includes the destinations of the audit policy %s", title)
	}
}

func (b *builder) inbound(f httpapi.Flow) {
	network, source := f.To.Network, f.From.Address.String()
	if _, valid := portsOf(f); !valid {
		b.note("not allowed: protocol %s from %s, which needs a policy without ports", f.Protocol, f.From.Name)
		return
	}
	if f.From.Network == network && len(f.From.Selector) > 0 {
		source = cnm.FormatSelector(f.From.Selector)
	} else if f.From.Container != "" {
		b.note("%s is allowed by its address %s, which may change", f.From.Name, source)
	}
	if b.sources[network] == nil {
		b.sources[network] = make(map[string]set)
	}
	if b.sources[network][portText(f)] == nil {
		b.sources[network][portText(f)] = set{}
	}
	b.sources[network][portText(f)][source] = true
}

// ingress returns a network's suggested ingress policies, by name. Ports that were reached by the same set of clients
// share one policy.
func (b *builder) ingress(network string) map[string]httpapi.DeclaredPolicy {
	const many = 16 // with more sources than this, the port looks like a public service
	out, names := make(map[string]httpapi.DeclaredPolicy), make(map[string]string)
	for _, port := range sorted(b.sources[network]) {
		from := sorted(b.sources[network][port])
		key := strings.Join(from, " ")
		if names[key] == "" {
			names[key] = b.Name + "-ingress"
			if len(out) > 0 {
				names[key] += fmt.Sprint("-", len(out)+1)
			}
		}
		if len(from) > many {
			b.note("port %s has had %d sources; for a public service write from: [all]", port, len(from))
		}
		out[names[key]] = httpapi.DeclaredPolicy{To: b.For, From: from, Ports: append(out[names[key]].Ports, port)}
	}
	return out
}

// Name derives a policy name from the values of a label selector, such as "web" for app=web.
func Name(selector map[string]string) string {
	const longest = 48 // leaves room in a policy name for a suffix such as "-ingress"
	var words []string
	for _, key := range sorted(selector) {
		words = append(words, strings.FieldsFunc(strings.ToLower(selector[key]), func(r rune) bool { return (r < 'a' || r > 'z') && (r < '0' || r > '9') })...)
	}
	if name := strings.Join(words, "-"); name != "" {
		return name[:min(len(name), longest)]
	}
	return "suggested"
}

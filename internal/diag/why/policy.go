package why

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/util/shellcmd"
)

// policyCheck evaluates ingress and egress policies.
type policyCheck struct{ state }

// sender is a packet's source, as the receiver's policies see it.
type sender struct {
	address netip.Addr // the zero Addr if it is not known
	// neighbour is true if the packet comes from within the network, rather than being routed by the host.
	neighbour bool
}

// checkIngress reports whether an endpoint's policies allow the traced packet. If they do not, it adds a trace step
// that names the policies, and advice on how to allow the packet.
func (pc policyCheck) checkIngress(ep *cnm.Endpoint, from sender) bool {
	var selecting []uint32
	for _, part := range pc.Records.Parts(ep.Owner()) {
		for _, i := range part.Intents {
			if i.Kind == netstate.Restrict {
				selecting = append(selecting, i.PolicyNumber)
			}
		}
	}

	client := sender{address: pc.packet.source}
	if pc.packet.proxyClient != nil {
		from = *pc.packet.proxyClient
		client = *pc.packet.proxyClient
	}
	return pc.checkPolicies(selecting, ep, from) && pc.checkInheritedPolicies(selecting, ep, client)
}

// inheritForBinding records which additional policies apply to a published port. A port that was published for a whole
// container is subject to the policies of all the container's networks. For such a binding, inheritForBinding stores
// the container's other endpoints in pc.packet.inherited. It does nothing if b is nil or was published for a single
// endpoint.
func (pc policyCheck) inheritForBinding(b *cnm.PortBinding, entry *cnm.Endpoint) {
	if b != nil && b.Sandbox {
		pc.packet.inherited = pc.attachmentsOf(entry.SandboxID).InheritedFrom(entry)
	}
}

// checkPolicies reports whether one of the given policies allows the traced packet to reach endpoint ep. The
// "selecting" parameter lists the policies by their numbers in the firewall rules. If no policy allows the packet,
// checkPolicies adds a trace step that names the policies, and advice on how to allow the packet.
func (pc policyCheck) checkPolicies(selecting []uint32, ep *cnm.Endpoint, from sender) bool {
	if len(selecting) == 0 || !pc.Filtered {
		return true
	}

	where := fmt.Sprintf("container %q", pc.Sandboxes[ep.SandboxID].Called())
	var sends []string
	for _, number := range selecting {
		mayPort := pc.hasPolicyRule(number, func(i netstate.Intent) bool {
			return i.Kind == netstate.PermitPorts && pc.coversPort(i)
		})
		maySend := pc.permitsSource(number, from)
		if mayPort && maySend {
			pc.trace.addStep(where, "its policies allow the packet", pc.policyName(number), pass)
			return true
		}
		if maySend {
			sends = append(sends, pc.policyName(number))
		}
	}

	if selecting[0] == 0 {
		pc.trace.addStep(where, "it accepts no connections until its runtime reports its labels", "", drop)
		pc.trace.advice = "if this persists, find the cause: dnet doctor"
		return false
	}

	var names []string
	for _, number := range selecting {
		names = append(names, pc.policyName(number))
	}

	who := "an unspecified source address"
	if from.address.IsValid() {
		who = from.address.String()
	}

	what := fmt.Sprintf("it accepts only traffic that its policies allow, and none allows %s on %s",
		who, pc.packet.portText())
	if len(sends) > 0 {
		what = fmt.Sprintf("%s allows %s, but not on %s", strings.Join(sends, " and "), who, pc.packet.portText())
	}

	pc.trace.addStep(where, what, strings.Join(names, ", "), drop)
	pc.trace.advice = pc.advisePolicy(selecting[0], from)
	if !from.address.IsValid() {
		pc.trace.advice = "retry with the source address: " +
			shellcmd.Line("dnet why ADDRESS",
				cmp.Or(pc.packet.asked, targetText(pc.packet.destination.String(), pc.packet.port, pc.packet.protocol)))
	}
	return false
}

// permitsSource reports whether a policy allows a sender. Its containers may be listed under another policy's number.
func (pc policyCheck) permitsSource(number uint32, from sender) bool {
	list := number
	share, is := pc.Intent(func(i netstate.Intent) bool { return i.Kind == netstate.Share && i.PolicyNumber == number })
	if is {
		list = share.Sources
	}

	byPrefix := func(i netstate.Intent) bool {
		return i.Kind == netstate.Permit && i.Prefix.IsValid() && from.matchesRule(i)
	}
	byAddress := func(i netstate.Intent) bool {
		return i.Kind == netstate.Permit && i.Source.IsValid() && from.matchesRule(i)
	}
	return pc.hasPolicyRule(number, byPrefix) || pc.hasPolicyRule(list, byAddress)
}

func (pc policyCheck) hasPolicyRule(number uint32, fits func(netstate.Intent) bool) bool {
	_, is := pc.Intent(func(i netstate.Intent) bool { return i.PolicyNumber == number && fits(i) })
	return is
}

// coversPort reports whether a firewall rule of kind PermitPorts covers the packet's protocol and port.
func (pc policyCheck) coversPort(i netstate.Intent) bool {
	return i.Protocol == 0 ||
		(i.Protocol == pc.packet.protocol && i.Port <= pc.packet.port && pc.packet.port <= i.PortEnd)
}

func (s sender) matchesRule(i netstate.Intent) bool {
	if !s.address.IsValid() {
		return i.Prefix.IsValid() && i.Prefix.Bits() == 0
	}
	return (i.Source == s.address && s.neighbour) || (i.Prefix.IsValid() && i.Prefix.Contains(s.address))
}

// policyOf returns the policy that firewall rules refer to by the given number, and its network, or two nils.
func (pc policyCheck) policyOf(number uint32) (*cnm.Network, *cnm.Policy) {
	for _, n := range pc.Records.Networks {
		for i := range n.Policies {
			if n.Policies[i].Number == number {
				return n, &n.Policies[i]
			}
		}
	}
	return nil, nil
}

func (pc policyCheck) policyName(number uint32) string {
	if n, p := pc.policyOf(number); p != nil {
		return fmt.Sprintf("policy %q", p.Name+"."+n.Name)
	}
	return fmt.Sprintf("policy %08x", number)
}

// advisePolicy returns advice with a command that creates a policy to allow the packet. That policy identifies the
// sender by its labels if the sender is a container on the same network, and otherwise by its address.
func (pc policyCheck) advisePolicy(number uint32, from sender) string {
	n, p := pc.policyOf(number)
	if p == nil {
		return ""
	}

	who := from.address.String()
	if from.neighbour {
		if labels := pc.labelsAt(n, from.address); len(labels) > 0 {
			who = cnm.FormatSelector(labels)
		}
	}

	return "to allow it: " +
		createPolicyCommand(n).Flag("--to", cnm.FormatSelector(p.To)).Flag("--from", who).
			Flag("--port", pc.packet.portText()).String()
}

// labelsAt returns the user-assigned labels of the container that has an address in a network.
func (pc policyCheck) labelsAt(n *cnm.Network, address netip.Addr) map[string]string {
	var all map[string]string
	for _, ep := range pc.Records.Endpoints {
		if ep.NetworkID == n.ID && ep.SandboxID != "" && diag.HasAddress(ep, address) {
			all = cnm.LabelsOf(ep, pc.Sandboxes[ep.SandboxID])
		}
	}

	if pc.remoteEndpoints != nil {
		for _, p := range pc.remoteEndpoints(n.ID) {
			if slices.Contains(p.Addresses, address) {
				all = p.Labels
			}
		}
	}

	out := maps.Clone(all)
	// Drop labels with dotted keys, which container runtimes and tools set.
	maps.DeleteFunc(out, func(key, value string) bool {
		return strings.Contains(key, ".") || strings.Contains(value, ",")
	})
	if name, _, _ := strings.Cut(out[cnm.LabelName], "\n"); len(out) > 1 || name == "" {
		delete(out, cnm.LabelName) // prefer labels that describe the container's role
	} else {
		out[cnm.LabelName] = name
	}
	return out
}

// createPolicyCommand returns the command that creates a policy, under a name that the network does not have yet.
func createPolicyCommand(n *cnm.Network) shellcmd.Command {
	for i := 1; ; i++ {
		if name := "allow" + strconv.Itoa(i); n.Policy(name) == nil {
			return shellcmd.New("dnet policy create", name+"."+n.Name)
		}
	}
}

// checkRuntimeBridgeIngress reports whether policies allow the packet to enter a container through a container
// runtime's own bridge, such as docker0. Two sets of policies can apply:
//   - The policies of all the container's networks, if the bridge only provides external access, as Docker's gateway
//     bridge does, or if Docker has translated a published port.
//   - The policies of the service's network, if the packet is for a published service.
func (pc policyCheck) checkRuntimeBridgeIngress(from sender) bool {
	sb := pc.receiverOnRuntimeBridge()
	if sb == nil {
		return true
	}

	var atGateway, ofService []uint32
	for _, ep := range pc.Members[sb.ID] {
		for _, p := range cnm.Selecting(pc.Networks[ep.NetworkID], cnm.LabelsOf(ep, sb)) {
			if sb.Runtime.Uplink.Gateway != "" || (pc.packet.viaDockerPort && pc.packet.afterDNAT) {
				atGateway = append(atGateway, p.Number)
			}
			if pc.packet.servicePacket != nil && pc.packet.servicePacket.service.Network.ID == ep.NetworkID {
				ofService = append(ofService, p.Number)
			}
		}
	}

	ep := pc.Members[sb.ID][0]
	from = sender{address: cmp.Or(pc.packet.proxyClient, &from).address}
	client := from
	if pc.needsHairpinNAT(sb.Runtime.Uplink.Bridge) { // the service's own filter comes before the masquerade
		client.address = pc.packet.servicePacket.Source
	}

	judged := slices.Equal(atGateway, ofService) && client.address == from.address
	return pc.checkPolicies(atGateway, ep, from) && (judged || pc.checkPolicies(ofService, ep, client))
}

// inheritForService records which additional policies apply to a published service's port, whose traffic enters a
// backend through the given endpoint.
func (pc policyCheck) inheritForService(entry *cnm.Endpoint, networkID string) {
	pc.packet.inherited = [][]*cnm.Endpoint{pc.attachmentsOf(entry.SandboxID).Displaced(entry)}
	if entry.NetworkID != networkID {
		var own []*cnm.Endpoint
		for _, ep := range pc.Members[entry.SandboxID] {
			if ep.NetworkID == networkID {
				own = append(own, ep)
			}
		}
		pc.packet.inherited = append(pc.packet.inherited, own)
	}
}

// checkInheritedPolicies reports whether each group of inherited policies allows the client. The bridge has already
// applied the policies in "applied".
func (pc policyCheck) checkInheritedPolicies(applied []uint32, ep *cnm.Endpoint, client sender) bool {
	for _, group := range pc.packet.inherited {
		var numbers []uint32
		for _, other := range group {
			for _, p := range cnm.Selecting(pc.Networks[other.NetworkID],
				cnm.LabelsOf(other, pc.Sandboxes[other.SandboxID])) {
				numbers = append(numbers, p.Number)
			}
		}
		// The bridge may know a neighbour by its labels, which count for nothing at a published port's filter.
		repeats := slices.Equal(numbers, applied) && !pc.Networks[ep.NetworkID].OneInterface()
		if !repeats && !pc.checkPolicies(numbers, ep, client) {
			return false
		}
	}
	return true
}

// checkProxyFilter reports whether policies let the packet reach docker-proxy. It returns true if no proxy filter
// covers the port.
func (pc policyCheck) checkProxyFilter() bool {
	covers := func(i netstate.Intent) bool {
		at := i.Target == pc.packet.destination || (i.Target.IsUnspecified() && i.Is6() == pc.packet.destination.Is6())
		return at && i.Protocol == pc.packet.protocol && i.Port <= pc.packet.port && pc.packet.port <= i.PortEnd
	}
	var rules []netstate.Intent
	for _, sb := range pc.Records.Sandboxes {
		if len(sb.Runtime.Published) > 0 && pc.Filtered {
			for _, part := range pc.Records.Parts(sb.Owner()) {
				rules = append(rules, part.Intents...)
			}
		}
	}

	at := slices.IndexFunc(rules, func(i netstate.Intent) bool { return i.Kind == netstate.FilterProxy && covers(i) })
	allows := func(i netstate.Intent) bool {
		return i.Kind == netstate.AllowProxy && covers(i) && i.Prefix.Contains(pc.packet.source)
	}
	if at < 0 || slices.ContainsFunc(rules, allows) {
		return true
	}

	pc.trace.dropByRule(diag.PlaceHost,
		"Docker publishes the port for a container whose policies do not allow the client, so docker-proxy does not get it",
		rules[at].String(), pc.packet.adviseAfterDenial())
	return false
}

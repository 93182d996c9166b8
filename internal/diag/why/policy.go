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
	var policyNumbers []uint32
	for _, part := range pc.Records.Parts(ep.Owner()) {
		for _, rule := range part.Intents {
			if rule.Kind == netstate.Restrict { // attaches a policy to the endpoint
				policyNumbers = append(policyNumbers, rule.PolicyNumber)
			}
		}
	}

	// The policies that a published port inherits from the container's other networks see only an address, never a
	// neighbour. Behind the userland proxy, all policies judge the proxy's client.
	client := sender{address: pc.packet.source}
	if pc.packet.proxyClient != nil {
		from = *pc.packet.proxyClient
		client = *pc.packet.proxyClient
	}
	sb := pc.Sandboxes[ep.SandboxID]
	if pc.packet.forWholeContainer && sb.Closed.Ingress && pc.Filtered {
		pc.dropAtClosedContainer(sb)
		return false
	}
	return pc.checkPolicies(policyNumbers, sb, from) && pc.checkInheritedPolicies(policyNumbers, ep, client)
}

// inheritForBinding records which additional policies apply to a published port. A port that was published for a whole
// container is subject to the policies of all the container's networks. For such a binding, inheritForBinding stores
// the container's other endpoints in pc.packet.inherited. It does nothing if b is nil or was published for a single
// endpoint.
func (pc policyCheck) inheritForBinding(b *cnm.PortBinding, entry *cnm.Endpoint) {
	if b != nil && b.Sandbox {
		pc.packet.inherited = pc.attachmentsOf(entry.SandboxID).InheritedFrom(entry)
		pc.packet.forWholeContainer = true
	}
}

// checkPolicies reports whether one of the given ingress policies allows the packet to reach a container, and adds a
// step with the verdict. Policies are given by their numbers in the firewall rules. Without policies, or without a
// firewall to enforce them, everything is allowed.
func (pc policyCheck) checkPolicies(policyNumbers []uint32, sb *cnm.Sandbox, from sender) bool {
	if len(policyNumbers) == 0 || !pc.Filtered {
		return true
	}

	where := fmt.Sprintf("container %q", sb.Called())
	var allowSourceOnly []string
	for _, number := range policyNumbers {
		allowsPort := pc.hasPolicyRule(number, func(rule netstate.Intent) bool {
			return rule.Kind == netstate.PermitPorts && pc.coversPort(rule)
		})
		allowsSource := pc.permitsSource(number, from)
		if allowsPort && allowsSource {
			pc.trace.addStep(where, "its policies allow the packet", pc.policyName(number), pass)
			return true
		}
		if allowsSource {
			allowSourceOnly = append(allowSourceOnly, pc.policyName(number))
		}
	}

	if sb.Closed.Ingress && slices.Contains(policyNumbers, labelsPendingPolicy) {
		pc.dropAtClosedContainer(sb)
		return false
	}
	if policyNumbers[0] == labelsPendingPolicy { // the placeholder never comes with other policies of its network
		pc.trace.drop(where, "it accepts no connections until its runtime reports its labels",
			"if this persists, find the cause: dnet doctor")
		return false
	}

	pc.dropByPolicies(where, policyNumbers, allowSourceOnly, from)
	return false
}

// labelsPendingPolicy is the number of the placeholder policy that blocks a container until its labels are known. A closed
// container has it too.
const labelsPendingPolicy = 0

// dropAtClosedContainer ends the trace at a sender or receiver that has lost its policies; see [cnm.Closure].
func (pc policyCheck) dropAtClosedContainer(sb *cnm.Sandbox) {
	pc.trace.drop(diag.PlaceHost, cnm.DescribeClosure(pc.options.Engine.View(), sb), cnm.FixClosed)
}

// dropByPolicies records that none of the given policies allows the packet, with advice on how to allow it.
// allowSourceOnly names the policies among them that allow the sender, but not the port.
func (pc policyCheck) dropByPolicies(where string, policyNumbers []uint32, allowSourceOnly []string, from sender) {
	var names []string
	for _, number := range policyNumbers {
		names = append(names, pc.policyName(number))
	}

	source := "an unspecified source address"
	if from.address.IsValid() {
		source = from.address.String()
	}

	what := fmt.Sprintf("it accepts only traffic that its policies allow, and none allows %s on %s",
		source, pc.packet.portText())
	if len(allowSourceOnly) > 0 {
		what = fmt.Sprintf("%s allows %s, but not on %s", strings.Join(allowSourceOnly, " and "), source,
			pc.packet.portText())
	}

	pc.trace.addStep(where, what, strings.Join(names, ", "), drop)
	pc.trace.advice = pc.advisePolicy(policyNumbers[0], from)
	if !from.address.IsValid() { // a policy may well allow the real client, so suggest no new one
		// asked is empty unless this host traces a question of the user.
		target := cmp.Or(pc.packet.asked,
			targetText(pc.packet.destination.String(), pc.packet.port, pc.packet.protocol))
		pc.trace.advice = "retry with the source address: " + shellcmd.Line("dnet why ADDRESS", target)
	}
}

// permitsSource reports whether the policy with the given number allows a sender, by a subnet or by a container's
// address. Policies can share one list of container addresses; a Share rule then names the policy that owns the list.
func (pc policyCheck) permitsSource(number uint32, from sender) bool {
	listOwner := number
	share, isShared := pc.Intent(func(rule netstate.Intent) bool {
		return rule.Kind == netstate.Share && rule.PolicyNumber == number
	})
	if isShared {
		listOwner = share.Sources
	}

	byPrefix := func(rule netstate.Intent) bool {
		return rule.Kind == netstate.Permit && rule.Prefix.IsValid() && from.matchesRule(rule)
	}
	byAddress := func(rule netstate.Intent) bool {
		return rule.Kind == netstate.Permit && rule.Source.IsValid() && from.matchesRule(rule)
	}
	return pc.hasPolicyRule(number, byPrefix) || pc.hasPolicyRule(listOwner, byAddress)
}

// hasPolicyRule reports whether the policy with the given number has a matching firewall rule.
func (pc policyCheck) hasPolicyRule(number uint32, matches func(netstate.Intent) bool) bool {
	_, found := pc.Intent(func(rule netstate.Intent) bool { return rule.PolicyNumber == number && matches(rule) })
	return found
}

// coversPort reports whether a firewall rule of kind PermitPorts covers the packet's protocol and port.
func (pc policyCheck) coversPort(rule netstate.Intent) bool {
	allowsAllProtocols := rule.Protocol == 0
	return allowsAllProtocols || pc.packet.matchesPorts(rule)
}

// matchesRule reports whether a Permit rule covers the sender. A rule for one container's address counts only within
// the network. An unknown sender matches only a rule for all addresses.
func (s sender) matchesRule(rule netstate.Intent) bool {
	if !s.address.IsValid() {
		return rule.Prefix.IsValid() && rule.Prefix.Bits() == 0
	}
	return (rule.Source == s.address && s.neighbour) || (rule.Prefix.IsValid() && rule.Prefix.Contains(s.address))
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

// labelsAt returns labels by which a suggested policy can select the container, on any host, that has an address in a
// network.
func (pc policyCheck) labelsAt(n *cnm.Network, address netip.Addr) map[string]string {
	var all map[string]string
	for _, ep := range pc.Records.Endpoints {
		if ep.NetworkID == n.ID && ep.SandboxID != "" && diag.HasAddress(ep, address) {
			all = cnm.LabelsOf(ep, pc.Sandboxes[ep.SandboxID])
		}
	}

	for _, remote := range pc.remoteEndpoints(n.ID) {
		if slices.Contains(remote.Addresses, address) {
			all = remote.Labels
		}
	}

	return selectorLabels(all)
}

// selectorLabels returns those of a container's labels that suit a policy's selector. The name label is kept only if no
// other label remains, because the others describe the container's role.
func selectorLabels(all map[string]string) map[string]string {
	out := maps.Clone(all)
	// Runtimes and tools set the dotted keys, and a comma would split the selector.
	maps.DeleteFunc(out, func(key, value string) bool {
		return strings.Contains(key, ".") || strings.Contains(value, ",") || cnm.IsDigest(value)
	})

	name, _, _ := strings.Cut(out[cnm.LabelName], "\n") // the label has one name per line
	if len(out) > 1 || name == "" {
		delete(out, cnm.LabelName)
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

	onGatewayBridge := sb.Runtime.Uplink.Gateway != ""
	throughDockerNAT := pc.packet.viaDockerPort && pc.packet.afterDNAT
	var containerPolicies, servicePolicies []uint32
	for _, ep := range pc.Members[sb.ID] {
		for _, policy := range cnm.Selecting(pc.Networks[ep.NetworkID], cnm.LabelsOf(ep, sb)) {
			if onGatewayBridge || throughDockerNAT {
				containerPolicies = append(containerPolicies, policy.Number)
			}
			if pc.packet.isForServicePort() && pc.packet.servicePacket.service.Network.ID == ep.NetworkID {
				servicePolicies = append(servicePolicies, policy.Number)
			}
		}
	}
	if sb.Closed.Ingress && (onGatewayBridge || throughDockerNAT) {
		containerPolicies = append(containerPolicies, labelsPendingPolicy)
	}

	if pc.packet.proxyClient != nil {
		from = *pc.packet.proxyClient
	}
	from.neighbour = false // a runtime's bridge is outside the policies' networks
	serviceClient := from
	if pc.needsHairpinNAT(sb.Runtime.Uplink.Bridge) { // the service's own filter comes before the masquerade
		serviceClient.address = pc.packet.servicePacket.Source
	}

	if !pc.checkPolicies(containerPolicies, sb, from) {
		return false
	}
	sameCheck := slices.Equal(containerPolicies, servicePolicies) && serviceClient.address == from.address
	return sameCheck || pc.checkPolicies(servicePolicies, sb, serviceClient)
}

// inheritForService stores in packet.inherited the backend's other endpoints whose policies also guard a service's
// published port. entry is the endpoint through which the traffic enters the backend.
func (pc policyCheck) inheritForService(entry *cnm.Endpoint, serviceNetworkID string) {
	// These endpoints would carry outside traffic if entry's network lacked the option one_interface.
	displaced := pc.attachmentsOf(entry.SandboxID).Displaced(entry)
	pc.packet.inherited = [][]*cnm.Endpoint{displaced}

	if entry.NetworkID != serviceNetworkID {
		var onServiceNetwork []*cnm.Endpoint
		for _, ep := range pc.Members[entry.SandboxID] {
			if ep.NetworkID == serviceNetworkID {
				onServiceNetwork = append(onServiceNetwork, ep)
			}
		}
		pc.packet.inherited = append(pc.packet.inherited, onServiceNetwork)
	}
}

// checkInheritedPolicies evaluates the policies that a published port inherits from the container's other endpoints,
// and reports whether each group of them allows the client. checkedNumbers are the policies of ep itself, which the
// caller has evaluated.
func (pc policyCheck) checkInheritedPolicies(checkedNumbers []uint32, ep *cnm.Endpoint, client sender) bool {
	for _, group := range pc.packet.inherited {
		var numbers []uint32
		for _, other := range group {
			labels := cnm.LabelsOf(other, pc.Sandboxes[other.SandboxID])
			for _, policy := range cnm.Selecting(pc.Networks[other.NetworkID], labels) {
				numbers = append(numbers, policy.Number)
			}
		}

		// With one_interface, even the same policies need a second check: the first may have allowed a neighbour by its
		// labels, but a published port's filter goes by subnets alone.
		alreadyChecked := slices.Equal(numbers, checkedNumbers) && !pc.Networks[ep.NetworkID].OneInterface()
		if !alreadyChecked && !pc.checkPolicies(numbers, pc.Sandboxes[ep.SandboxID], client) {
			return false
		}
	}
	return true
}

// checkProxyFilter reports whether ingress policies let the packet reach docker-proxy, and records a drop if not. A
// FilterProxy rule closes the proxy's host port, and AllowProxy rules open it for some clients.
func (pc policyCheck) checkProxyFilter() bool {
	covers := func(rule netstate.Intent) bool {
		isWildcard := rule.Target.IsUnspecified() && rule.Is6() == pc.packet.destination.Is6()
		return (isWildcard || rule.Target == pc.packet.destination) && pc.packet.matchesPorts(rule)
	}

	var rules []netstate.Intent
	for _, sb := range pc.Records.Sandboxes {
		if len(sb.Runtime.Published) > 0 && pc.Filtered { // without a firewall backend, no rule is enforced
			for _, part := range pc.Records.Parts(sb.Owner()) {
				rules = append(rules, part.Intents...)
			}
		}
	}

	filterIndex := slices.IndexFunc(rules, func(rule netstate.Intent) bool {
		return rule.Kind == netstate.FilterProxy && covers(rule)
	})
	allows := func(rule netstate.Intent) bool {
		return rule.Kind == netstate.AllowProxy && covers(rule) && rule.Prefix.Contains(pc.packet.source)
	}
	if filterIndex < 0 || slices.ContainsFunc(rules, allows) {
		return true
	}

	pc.trace.dropByRule(diag.PlaceHost,
		"Docker publishes the port for a container whose policies do not allow the client, "+
			"so docker-proxy does not get it",
		rules[filterIndex].String(), pc.packet.adviseAfterDenial())
	return false
}

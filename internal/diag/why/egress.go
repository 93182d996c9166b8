package why

import (
	"fmt"
	"net/netip"
	"strings"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
)

// checkEgress reports whether the sender's egress policies let the packet out. If any policy applies to the sender, it
// adds a step with their verdict.
func (pc policyCheck) checkEgress() bool {
	verdict := pc.options.Engine.Egress.Judge(pc.packet.container.ID, pc.packet.protocol,
		netip.AddrPortFrom(pc.packet.destination, pc.packet.port))
	if !verdict.Selected() {
		return true
	}

	where := pc.packet.describeSender()
	rule := nameEgressRule(verdict.By)
	switch {
	case verdict.Unlisted:
		what := fmt.Sprintf("its allow-list does not allow %s on %s, and it has not resolved an allowed name to that address",
			pc.packet.destination, pc.packet.portText())
		if verdict.Refused {
			what += ": the connection is refused"
		}
		pc.dropUnlisted(what, pc.destinationForList(verdict.Confinement))
		return false
	case verdict.Allowed && verdict.Name != "":
		what := fmt.Sprintf("its egress policies allow the packet, because it has resolved %q to that address",
			verdict.Name)
		pc.trace.addStep(where, what, rule, pass)
		pc.noteNameCheck(verdict, verdict.Name)
	case verdict.Allowed && verdict.By != "":
		pc.trace.addStep(where, "its egress policies allow the packet", rule, pass)
	case verdict.Allowed: // although no policy names the destination
		pc.trace.pass(where, "egress policies always allow the daemon's DNS server")
	default:
		what := fmt.Sprintf("no egress policy allows %s on %s, and it has not resolved an allowed name to that address",
			pc.packet.destination, pc.packet.portText())
		if verdict.Refused {
			what += ": the connection is refused"
		}
		return pc.handleEgressDenial(verdict, what, pc.destinationFor)
	}
	return true
}

// nameEgressRule returns the text for the rule of a step, given the title of a policy or an allow-list.
func nameEgressRule(title string) string {
	if title == cnm.AllowListName {
		return "its allow-list"
	}
	return fmt.Sprintf("policy %q", title)
}

// dropUnlisted adds the step for a packet that the sender's allow-list stops. The destination would allow it.
func (pc policyCheck) dropUnlisted(what, destination string) {
	advice, allowed := adviceListContainers, destination+":"+pc.packet.portText()
	if _, err := cnm.ParseDestination(allowed); err == nil {
		advice = fmt.Sprintf("to allow it, add %q to the container's allow-list (--allow, or SetEgress in Go)", allowed)
	}
	pc.trace.dropByRule(pc.packet.describeSender(), what, nameEgressRule(cnm.AllowListName), advice)
}

// destinationForList returns the packet's destination in the syntax of an allow-list.
func (pc policyCheck) destinationForList(c cnm.Confinement) (text string) {
	for _, list := range c.ListPolicies() {
		var byLabels bool
		if text, byLabels = pc.destinationFor(list); byLabels {
			break
		}
	}
	return text
}

// hasNeighbourNamed reports whether a container or service of the networks, on any host, has a name.
func (pc policyCheck) hasNeighbourNamed(networks []*cnm.Network, name string) bool {
	v, selector := pc.options.Engine.View(), map[string]string{cnm.LabelName: name}
	for _, n := range networks {
		for _, ep := range v.EndpointsOf(n.ID) {
			if cnm.Selected(selector, cnm.LabelsOf(ep, v.Sandbox(ep.SandboxID))) {
				return true
			}
		}
		for place := range cnm.RemotesOf(v, n.ID).Values() {
			if place.Name == name || cnm.Selected(selector, place.Labels) {
				return true
			}
		}
	}
	return false
}

// noteNameCheck says what becomes of a TCP connection that a DNS name allows, if its client asks for another site.
func (pc policyCheck) noteNameCheck(verdict cnm.EgressVerdict, name string) {
	if pc.packet.protocol != netstate.TCP {
		return
	}

	fate, other := "reset", "another site"
	if verdict.Audit {
		fate = "logged"
	}
	if cnm.IsWebPort(pc.packet.port) {
		other = "another site or none, as in a URL with an address"
	}

	what := fmt.Sprintf("its TLS server name or HTTP host is checked: %q passes, and the connection is %s if it names %s", name, fate, other)
	gateway := pc.UncheckedGateway(pc.packet.container.ID, pc.packet.destination.Is6())
	if !verdict.ChecksName || gateway.IsValid() {
		what = "no server name is checked on this connection, so it can reach every site at that address and port"
	}
	pc.trace.note(pc.packet.describeSender(), what)
}

// hasEgressPolicy reports whether egress policies restrict a container.
func hasEgressPolicy(v *cnm.View, sb *cnm.Sandbox) bool { return cnm.EgressOf(v, sb).Selected() }

// checkEgressForName reports whether the sender's egress policies allow a DNS query for an external name. If any policy
// applies to the sender, it adds a step with their verdict.
func (pc policyCheck) checkEgressForName(name string) bool {
	resolves, verdict := pc.options.Engine.Egress.JudgeName(pc.packet.container.ID, name,
		uint8(pc.packet.protocol), pc.packet.port)
	if !verdict.Selected() {
		return true
	}

	switch {
	case verdict.List != nil && pc.hasNeighbourNamed(verdict.Networks, name):
		pc.dropUnlisted(fmt.Sprintf("its allow-list does not name its neighbour %q, so that name does not resolve", name), cnm.LabelName+"="+name)
		return false
	case verdict.Unlisted:
		pc.dropUnlisted(fmt.Sprintf("its allow-list does not allow the name %q: it does not resolve", name), name)
		return false
	case !resolves:
		what := fmt.Sprintf("no container on its networks is named %q, and no egress policy allows that name: "+
			"it does not resolve%s", name, pc.suggestNames(name))
		allowByName := func(cnm.EgressPolicy) (destination string, preferred bool) { return name, true }
		return pc.handleEgressDenial(verdict, what, allowByName)
	case verdict.Allowed:
		pc.trace.addStep(pc.packet.describeSender(),
			fmt.Sprintf("its egress policies allow %s at the public addresses of %q", pc.packet.portText(), name),
			nameEgressRule(verdict.By), pass)
		pc.noteNameCheck(verdict, name)
	default:
		pc.trace.note(pc.packet.describeSender(),
			fmt.Sprintf("its egress policies let %q resolve, but open no %s for it: only a rule for the address would",
				name, pc.packet.portText()))
	}
	return true
}

// handleEgressDenial adds the step "what" for a packet that no egress policy allows. It returns true if the packet
// passes anyway, because the policies are in audit mode. formatDestination is used for the advice on how to allow the
// packet.
func (pc policyCheck) handleEgressDenial(
	verdict cnm.EgressVerdict, what string, formatDestination destinationFormatter,
) bool {
	if len(verdict.Policies) == 0 && verdict.Closed {
		pc.dropAtClosedContainer(pc.packet.container)
		return false
	}
	if len(verdict.Policies) == 0 {
		// No policy selects the sender yet, but one may do so once its labels are known.
		pc.trace.drop(pc.packet.describeSender(), "it connects nowhere until its runtime reports its labels",
			"if this persists, find the cause: dnet doctor")
		return false
	}

	var titles []string
	for _, policy := range verdict.Policies {
		titles = append(titles, fmt.Sprintf("policy %q", policy.Title()))
	}
	if verdict.Audit {
		pc.trace.addStep(pc.packet.describeSender(), "only audited, and dropped once the policy is enforced: "+what,
			strings.Join(titles, ", "), pass)
		return true
	}

	advice := pc.adviseEgressPolicy(verdict.Policies, formatDestination)
	pc.trace.dropByRule(pc.packet.describeSender(), what, strings.Join(titles, ", "), advice)
	return false
}

// destinationFormatter writes a destination for a new egress policy that is modelled on an existing one. It also
// reports whether that policy is a preferred model.
type destinationFormatter func(model cnm.EgressPolicy) (destination string, preferred bool)

// adviseEgressPolicy returns advice with a command that creates a policy to allow the packet. The command copies its
// network and selector from one of the sender's policies: the first that formatDestination prefers, or else the first.
func (pc policyCheck) adviseEgressPolicy(policies []cnm.EgressPolicy, formatDestination destinationFormatter) string {
	model := policies[0]
	for _, candidate := range policies {
		if _, preferred := formatDestination(candidate); preferred {
			model = candidate
			break
		}
	}

	destination, _ := formatDestination(model)
	allowed := destination + ":" + pc.packet.portText()
	if _, err := cnm.ParseDestination(allowed); err != nil {
		// A policy cannot name it, for example because it has no dot.
		return adviceListContainers
	}

	command := createPolicyCommand(model.Network).Switch("--egress").Flag("--for", cnm.FormatSelector(model.To))
	return "to allow it: " + command.Flag("--allow", allowed).String()
}

// destinationFor returns the packet's destination in the syntax of an egress policy: as labels if it is a container
// that policy p can select, and otherwise as an address.
func (pc policyCheck) destinationFor(p cnm.EgressPolicy) (text string, byLabels bool) {
	if labels := pc.labelsAt(p.Network, pc.packet.destination); len(labels) > 0 {
		return cnm.FormatSelector(labels), true
	}

	// A container on another network than the policy's needs that network's name too.
	for _, n := range pc.Records.Networks {
		target := cnm.Destination{Network: n.Name, Labels: pc.labelsAt(n, pc.packet.destination)}
		if len(target.Labels) > 0 && !n.IsGateway() && p.SelectsIn(&target, n) {
			return "network:" + n.Name + "," + cnm.FormatSelector(target.Labels), true
		}
	}
	if pc.packet.destination.Is6() {
		return "[" + pc.packet.destination.String() + "]", false
	}
	return pc.packet.destination.String(), false
}

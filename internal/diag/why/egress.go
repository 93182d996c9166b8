package why

import (
	"fmt"
	"net/netip"
	"strings"

	"github.com/docker/libnetwork/internal/cnm"
)

// checkEgress reports whether the sender's egress policies let the packet out.
func (pc policyCheck) checkEgress() bool {
	v := pc.options.Engine.Inside().Egress.Judge(pc.packet.container.ID, pc.packet.protocol,
		netip.AddrPortFrom(pc.packet.destination, pc.packet.port))
	if !v.Selected() {
		return true
	}

	switch {
	case v.Allowed && v.Name != "":
		pc.trace.addStep(pc.packet.describeSender(),
			fmt.Sprintf("its egress policies allow the packet, because it has resolved %q to that address", v.Name),
			fmt.Sprintf("policy %q", v.By), pass)
	case v.Allowed && v.By != "":
		pc.trace.addStep(pc.packet.describeSender(), "its egress policies allow the packet",
			fmt.Sprintf("policy %q", v.By),
			pass)
	case v.Allowed:
		pc.trace.addStep(pc.packet.describeSender(), "egress policies always allow the daemon's DNS server", "", pass)
	default:
		what := fmt.Sprintf("no egress policy allows %s on %s, and it has not resolved an allowed name to that address",
			pc.packet.destination, pc.packet.portText())
		return pc.handleEgressDenial(v, what, pc.destinationFor)
	}
	return true
}

// checkEgressForName reports whether the sender's egress policies allow a DNS query for an external name.
func (pc policyCheck) checkEgressForName(name string) bool {
	resolves, v := pc.options.Engine.Inside().Egress.JudgeName(pc.packet.container.ID, name, uint8(pc.packet.protocol),
		pc.packet.port)
	if !v.Selected() {
		return true
	}

	switch {
	case !resolves:
		what := fmt.Sprintf("no container on its networks is named %q, and no egress policy allows that name: "+
			"it does not resolve%s", name, pc.suggestNames(name))
		return pc.handleEgressDenial(v, what, func(cnm.EgressPolicy) (string, bool) { return name, true })
	case v.Allowed:
		pc.trace.addStep(pc.packet.describeSender(),
			fmt.Sprintf("its egress policies allow %s at the public addresses of %q", pc.packet.portText(), name),
			fmt.Sprintf("policy %q", v.By), pass)
	default:
		pc.trace.note(pc.packet.describeSender(),
			fmt.Sprintf("its egress policies let %q resolve, but open no %s for it: only a rule for the address would",
				name, pc.packet.portText()))
	}
	return true
}

// handleEgressDenial adds a trace step for a packet that no egress policy allows. It returns true if the packet passes
// anyway, because the policies are in audit mode.
//
// For a dropped packet, handleEgressDenial suggests a command that creates a policy to allow the packet. The command
// copies its network and selector from an existing policy. For each policy, the nameFor callback returns the
// destination to put in the command, and whether the policy is a good one to copy. The first good policy is used, or
// else the first policy.
func (pc policyCheck) handleEgressDenial(
	v cnm.EgressVerdict, what string, nameFor func(cnm.EgressPolicy) (destination string, good bool),
) bool {
	if len(v.Policies) == 0 {
		pc.trace.drop(pc.packet.describeSender(), "it connects nowhere until its runtime reports its labels",
			"if this persists, find the cause: dnet doctor")
		return false
	}

	var titles []string
	for _, p := range v.Policies {
		titles = append(titles, fmt.Sprintf("policy %q", p.Title()))
	}
	if v.Audit {
		pc.trace.addStep(pc.packet.describeSender(), "only audited, and dropped once the policy is enforced: "+what,
			strings.Join(titles, ", "), pass)
		return true
	}

	p := v.Policies[0]
	for _, candidate := range v.Policies {
		if _, good := nameFor(candidate); good {
			p = candidate
			break
		}
	}

	destination, _ := nameFor(p)
	advice := "to allow it: " +
		createPolicyCommand(p.Network).Switch("--egress").Flag("--for", cnm.FormatSelector(p.To)).
			Flag("--allow", destination+":"+pc.packet.portText()).String()
	if _, err := cnm.ParseDestination(destination + ":" + pc.packet.portText()); err != nil {
		// A policy cannot name it, for example because it has no dot.
		advice = adviceListContainers
	}

	pc.trace.dropByRule(pc.packet.describeSender(), what, strings.Join(titles, ", "), advice)
	return false
}

// destinationFor returns the packet's destination in the syntax of an egress policy: as labels if it is a container
// that policy p can select, and otherwise as an address.
func (pc policyCheck) destinationFor(p cnm.EgressPolicy) (text string, byLabels bool) {
	if labels := pc.labelsAt(p.Network, pc.packet.destination); len(labels) > 0 {
		return cnm.FormatSelector(labels), true
	}

	for _, n := range pc.Records.Networks {
		d := cnm.Destination{Network: n.Name, Labels: pc.labelsAt(n, pc.packet.destination)}
		if len(d.Labels) > 0 && !n.IsGateway() && p.SelectsIn(&d, n) {
			return "network:" + n.Name + "," + cnm.FormatSelector(d.Labels), true
		}
	}
	if pc.packet.destination.Is6() {
		return "[" + pc.packet.destination.String() + "]", false
	}
	return pc.packet.destination.String(), false
}

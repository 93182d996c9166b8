package why

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/util/shellcmd"
)

// checkIPForwarding reports whether the host forwards the packet's IP family, and records a drop if not. For IPv4,
// forwarding must also be enabled on the links in and out, on which the packet and its reply arrive.
func (fw firewallCheck) checkIPForwarding(in, out string) bool {
	key := fw.packet.forwardingSysctl()
	if fw.Machine.Sysctls[key] == "0" {
		what := fmt.Sprintf("IP forwarding is disabled: %s is 0", key)
		fw.trace.drop(diag.PlaceHost, what, "enable forwarding: "+fw.EnableForwarding(key))
		return false
	}

	obstacle := fw.NotForwarding(fw.resolveInLink(in), out)
	if obstacle.What != "" && fw.packet.destination.Is4() {
		fw.trace.drop(diag.PlaceHost, obstacle.What, "enable forwarding: "+obstacle.Fix)
		return false
	}
	return true
}

// isIsolatedOnGateway reports whether the packet goes from one container on Docker's gateway network straight to another.
func (fw firewallCheck) isIsolatedOnGateway(out string) bool {
	staysOnGateway := out == cnm.GatewayNetwork && fw.packet.inLink == out
	return staysOnGateway && !fw.packet.afterDNAT && !fw.packet.viaDockerPort
}

// checkForwardRules evaluates our firewall rules for forwarding the packet to the link out. It adds a step with their
// verdict, and reports whether the packet passes.
func (fw firewallCheck) checkForwardRules(out string) bool {
	ipv6 := fw.packet.destination.Is6()
	if rule, ok := fw.LinkIntent(netstate.Separate, out, ipv6); ok && fw.packet.inLink == out {
		fw.trace.dropByRule(diag.PlaceHost,
			"the network's containers are isolated from each other, even through published ports", rule.String(),
			adviceEnableICC)
		return false
	}

	if fw.isIsolatedOnGateway(out) {
		fw.trace.drop(diag.PlaceHost, "the containers on Docker's gateway network reach only each other's published ports",
			"connect by name, on a network that both containers are on")
		return false
	}

	// An Allow rule for this pair of links overrides both the source's Confine rule and the destination's Inbound rule.
	allowRule, linkIsAllowed := fw.findAllowRule(fw.packet.inLink, out)
	if rule, ok := fw.LinkIntent(netstate.Confine, fw.packet.inLink, ipv6); ok && !linkIsAllowed {
		fw.trace.dropByRule(diag.PlaceHost, "the source network allows no egress", rule.String(),
			fw.packet.adviseRoutedNetwork())
		return false
	}

	inbound, hasInboundRule := fw.LinkIntent(netstate.Inbound, out, ipv6)
	if !hasInboundRule { // out is not one of dnet's bridges, or its network is not filtered
		if fw.dropIfTransit(out) {
			return false
		}

		what := "the destination is outside the managed networks, so the packet is forwarded"
		if fw.Bridges[out] != nil {
			what = "the network is not filtered: it accepts all forwarded traffic"
		}
		fw.trace.pass(diag.PlaceHost, what)
		return true
	}

	openRule, portIsOpen := fw.findOpenRule()
	switch {
	case inbound.Policy == netstate.Everything:
		fw.trace.addStep(diag.PlaceHost, "the network allows all inbound traffic", inbound.String(), pass)
	case inbound.Policy == netstate.Published && fw.packet.afterDNAT:
		fw.trace.addStep(diag.PlaceHost, "the network allows traffic to published ports", inbound.String(), pass)
	case inbound.Policy == netstate.Opened && fw.packet.protocol == diag.AnyICMP:
		fw.trace.addStep(diag.PlaceHost, "the network allows pings", inbound.String(), pass)
	case inbound.Policy == netstate.Opened && portIsOpen:
		fw.trace.addStep(diag.PlaceHost, "the port is open", openRule.String(), pass)
	case linkIsAllowed:
		fw.trace.addStep(diag.PlaceHost, "all traffic from the incoming interface is allowed", allowRule.String(), pass)
	default:
		fw.trace.dropByRule(diag.PlaceHost, describeRefusal(inbound.Policy), inbound.String(),
			cmp.Or(fw.advisePublishedPort(), fw.accessAdvice(inbound.Policy), adviceListContainers)+fw.adviseTrust())
		return false
	}
	return true
}

// dropIfTransit reports whether the host drops the traced packet as transit traffic, and if so records the drop.
// Transit traffic is unrelated to any container. The host drops such traffic if IP forwarding is enabled for containers
// only.
func (fw firewallCheck) dropIfTransit(out string) bool {
	key := fw.packet.forwardingSysctl()
	forContainersOnly := fw.Machine.Sysctls[key] == netstate.ForwardingForContainers
	involvesContainer := fw.packet.container != nil || fw.Bridges[fw.packet.inLink] != nil || fw.Bridges[out] != nil
	if !forContainersOnly || involvesContainer || fw.packet.afterDNAT {
		return false
	}

	what := fmt.Sprintf("it forwards only for containers and for connections that another program translates: %s is %s",
		key, netstate.ForwardingForContainers)
	fw.trace.drop(diag.PlaceHost, what, "forward all traffic: "+fw.ForwardCommand(key))
	return true
}

// accessAdvice returns advice on how to make the destination container's port reachable. policy is the inbound policy
// of the container's network. The result is "" if there is no advice.
func (fw firewallCheck) accessAdvice(policy netstate.Policy) string {
	ep := fw.Holder(fw.packet.destination)
	if ep == nil || fw.packet.port == 0 { // ICMP has no port to publish
		return ""
	}

	n := fw.Networks[ep.NetworkID]
	receiver := fw.Sandboxes[ep.SandboxID]
	switch {
	case n == nil || receiver == nil:
		return ""
	case fw.packet.container != nil: // the sender is a container
		return "connect both to one network: " + connectCommand(n.Name, fw.packet.container.Called())
	case policy == netstate.Nothing:
		return "only containers on the same internal network can reach it"
	}

	port := strconv.Itoa(int(fw.packet.port))
	if fw.packet.protocol != netstate.TCP {
		port += "/" + fw.packet.protocol.String()
	}

	return fmt.Sprintf("publish the port when connecting the container: %s, or %s",
		shellcmd.New("dnet run").Flag("--publish", port), shellcmd.New("dnet network connect").Flag("--publish", port))
}

// adviseTrust returns further advice for a packet from a link such as a VPN's: to have the destination's network trust that
// link. It returns "" for a packet from a container or from the uplink.
func (fw firewallCheck) adviseTrust() string {
	ep, link := fw.Holder(fw.packet.destination), fw.packet.inLink
	if ep == nil || fw.packet.container != nil || fw.Bridges[link] != nil {
		return ""
	}
	n := fw.Networks[ep.NetworkID]
	isUplink := link == diag.OtherLink || link == fw.likelyExternalLink() || link == fw.DefaultLink(false)
	if n == nil || !n.CanTrustInterfaces() || isUplink {
		return ""
	}

	names := strings.TrimPrefix(n.TrustedInterfaces()+":"+link, ":")
	if sb := fw.Sandboxes[ep.SandboxID]; n.OneInterface() && cnm.ProjectOf(cnm.LabelsOf(ep, sb)) != "" { // up resets what the file lacks
		return fmt.Sprintf("; or, to open all ports of the network to %s, set %s to %q in its driver_opts, and run: dnet compose up",
			link, cnm.OptTrustedInterfaces, names)
	}
	return fmt.Sprintf("; or, to open all ports of the network to %s, run: %s",
		link, shellcmd.New("dnet network update", n.Name).Flag("--trusted-host-interfaces", names))
}

// findOpenRule returns the firewall rule that allows traffic to the traced packet's destination address and port. The
// boolean result is false if there is no such rule.
func (fw firewallCheck) findOpenRule() (netstate.Intent, bool) {
	return fw.Intent(func(rule netstate.Intent) bool {
		return rule.Kind == netstate.Open && rule.Target == fw.packet.destination && fw.packet.matchesPorts(rule)
	})
}

// describeRefusal says why a network with the given inbound policy drops a forwarded packet.
func describeRefusal(policy netstate.Policy) string {
	switch policy {
	case netstate.Nothing:
		return "the network is internal: it allows no inbound traffic"
	case netstate.Opened:
		return "the network allows only published ports, and this port is not published"
	default:
		return "the network allows only traffic to published host ports, " +
			"and this packet was sent to the container's own address"
	}
}

package doctor

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/survey"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/util/release"
)

// optional reports whether a kernel capability is only reported for information, rather than required.
func optional(a survey.Ability) bool { return a.Module == "br_netfilter" || a.Name == "IPv6" }

func (x *examination) checkKernel() []complaint {
	var out []complaint
	if release.IsKnownBefore(x.Machine.Release, "5.6") {
		out = append(out, warn("boot Linux 5.6 or later", "kernel %s is older than 5.6: without backports, the nftables backend, policies and dnet run fail", x.Machine.Release))
	}
	for _, a := range x.Machine.Abilities {
		if a.Present || optional(a) {
			continue
		}
		fix := "boot a kernel with " + a.Config
		if a.Module != "" {
			fix = "modprobe " + a.Module + ", or boot a kernel with " + a.Config
		}
		level := warn
		if a.Name == "network namespaces" || (a.Name == "connection tracking" && x.Backend != "none") {
			level = wrong
		}
		out = append(out, level(fix, "kernel %s lacks a required feature: %s (%s)", x.Machine.Release, a.Name, a.Reason))
	}
	return out
}

func (x *examination) checkFirewall() []complaint {
	switch x.Backend {
	case "none":
		return []complaint{warn(`set the firewall backend to "nftables" or "iptables"`,
			"the firewall is disabled: networks are not isolated, and ports are published only through the userland proxy")}
	case "":
		return []complaint{wrong("install the nftables or iptables package, or boot a kernel with CONFIG_NF_TABLES", "no firewall backend is available")}
	}
	var out []complaint
	for _, family := range []struct {
		name, setting string
		ipv6          bool
	}{{"IPv4", "disableiptables", false}, {"IPv6", "disableip6tables", true}} {
		if x.unfiltered(family.ipv6) {
			out = append(out, warn("remove the setting "+family.setting+", or filter that traffic yourself",
				"%s rules are disabled: bridge networks are not isolated and have no NAT", family.name))
		}
	}
	return out
}

// unfiltered reports whether any bridge network lacks our firewall rule for inbound traffic in the given IP family.
func (x *examination) unfiltered(ipv6 bool) bool {
	for link, n := range x.Bridges {
		inbound := func(i netstate.Intent) bool { return i.Kind == netstate.Inbound && i.Link == link && i.IPv6 == ipv6 }
		if (n.Driver == "bridge" || n.OneInterface()) && !slices.ContainsFunc(x.Intents, inbound) {
			return true
		}
	}
	return false
}

func (x *examination) needsForwarding() (need4, need6 bool) {
	for _, n := range x.Records.Networks {
		if diag.BridgeOf(x.Records, n).Name != "" && !n.Internal && (n.TunnelID == 0 || n.OneInterface()) { // other overlays use the gateway network for routing
			need4, need6 = need4 || len(n.Subnets4) > 0, need6 || len(n.Subnets6) > 0
		}
	}
	for _, r := range x.Machine.Host.Routes {
		if strings.HasPrefix(r.Link, netstate.IngressLink) {
			need4, need6 = true, need6 || r.Gateway.Is6()
		}
	}
	return need4, need6
}

func (x *examination) checkForwarding() (out []complaint) {
	need4, need6 := x.needsForwarding()
	if need6 {
		out = x.ignoredAdvertisements()
	}
	if found := x.NotForwarding(x.DefaultLink(false)); need4 && found.What != "" {
		out = append(out, wrong(found.Fix, "%s, so containers have no external connectivity", found.What))
	}
	for _, family := range []struct {
		needed    bool
		name, key string
	}{{need4, "IPv4", diag.KeyForward4}, {need6, "IPv6", diag.KeyForward6}} {
		if value, known := x.Machine.Sysctls[family.key]; family.needed && known && value == "0" {
			key := strings.ReplaceAll(family.key, "/", ".")
			out = append(out, wrong(x.EnableForwarding(family.key), "%s forwarding is disabled, so containers have no external connectivity: %s is 0", family.name, key))
		}
	}
	return out
}

// ignoredAdvertisements reports uplinks that cannot learn an IPv6 default route, because IP forwarding is enabled and
// makes them ignore router advertisements.
func (x *examination) ignoredAdvertisements() (out []complaint) {
	isDefault := func(r survey.Route) bool { return r.Destination.Bits() == 0 && r.Destination.Addr().Is6() }
	if x.Machine.Sysctls[diag.KeyForward6] == "0" || slices.ContainsFunc(x.Machine.Host.Routes, isDefault) {
		return nil
	}
	for _, link := range x.AdvertisedLinks() {
		out = append(out, warn("sysctl -w "+diag.AcceptRA(link.Name),
			"the host has no IPv6 default route, and link %q ignores router advertisements: forwarding is on and accept_ra is 1", link.Name))
	}
	return out
}

func (x *examination) checkReversePath() []complaint {
	if x.Machine.Sysctls[diag.KeyRPFilter] != "1" {
		return nil
	}
	return []complaint{inform("if this host is affected, set net.ipv4.conf.LINK.rp_filter to 2 for those uplinks only",
		"strict reverse path filtering drops asymmetrically routed packets (rp_filter is 1); "+
			"this affects hosts with several uplinks")}
}

func (x *examination) checkBridgeNetfilter() []complaint {
	if x.Machine.Sysctls[diag.KeyBridged4] != "1" && x.Machine.Sysctls[diag.KeyBridged6] != "1" {
		return nil
	}

	// Docker and Kubernetes may rely on these sysctls to isolate containers on one bridge, so only the operator can decide.
	fix := ""
	if _, found := x.Machine.Host.Link(cnm.GatewayNetwork); found {
		fix = "Docker turns it on at each start for a network with enable_icc=false; if " + cnm.GatewayNetwork + " is the only one, " +
			"remove it while its containers are stopped, and reboot: docker network rm " + cnm.GatewayNetwork
	}
	return []complaint{inform(fix, "bridged traffic also traverses the IP firewall (br_netfilter), which is slower and lets other programs' rules drop it; "+
		"Docker may need this to keep containers apart")}
}

func (x *examination) checkForeignChains() []complaint {
	var out []complaint
	for _, c := range x.foreignChains("forward") {
		if fix := x.AcceptCommand(c); fix != "" && !x.OfFirewalld(c) {
			out = append(out, warn(fix, "chain %q of table \"%s %s\" drops forwarded traffic, including that of containers: %s",
				c.Name, c.Family, c.Table, diag.WhyDropped(c)).runnable())
		}
	}
	for _, c := range x.foreignChains("input") {
		if blocked, _ := x.BlockedLinks(c); len(blocked) > 0 && !x.OfFirewalld(c) {
			out = append(out, inform("if containers need a port of the host, this prints the rule for it: dnet why CONTAINER host:PORT",
				"chain %q of table \"%s %s\" drops traffic to the host itself, including from containers: %s", c.Name, c.Family, c.Table, diag.WhyDropped(c)))
		}
	}
	return slices.Concat(out, x.checkDockerDNS(), x.checkDockerRange())
}

func (x *examination) checkOtherFirewalls() []complaint {
	var out []complaint
	if x.Machine.Firewalld {
		out = append(out, inform("", `firewalld is running; the bridges are in its zone "libnetwork", and its own forwarding rules do not apply to packets to containers`))
	}
	for _, program := range x.Machine.Hints {
		out = append(out, inform("", "%s has chains in this host's firewall", program))
	}
	if n := x.Machine.UserRules; n > 0 {
		out = append(out, inform("iptables --list DOCKER-USER --verbose, to see them", "chain DOCKER-USER has %d custom rules, which are evaluated before dnet's", n))
	}
	return out
}

// bypassedUFW names the published ports that ufw seems to close. Their packets are forwarded, so they miss its input chain.
func (x *examination) bypassedUFW(_ context.Context, e *engine.Engine) []complaint {
	var published []cnm.PortBinding
	for _, sb := range x.Records.Sandboxes {
		published = append(published, x.PublishedBy(sb)...)
	}
	for _, n := range x.Records.Networks {
		for _, bindings := range e.DeclaredPorts(n.ID) {
			published = append(published, bindings...)
		}
	}
	var denied []string
	for _, c := range x.foreignChains("input") {
		for _, b := range published {
			p := survey.Packet{In: cmp.Or(x.DefaultLink(false), diag.OtherLink), Protocol: netstate.Protocol(b.Protocol), Port: b.HostPort, Local: true}
			if x.Filtered && c.Beside("ufw-user-input") && !b.HostIP.IsLoopback() && !b.HostIP.Is6() && c.Verdict(p) == survey.Dropped {
				denied = append(denied, fmt.Sprintf("%d/%s", p.Port, p.Protocol))
			}
		}
	}
	slices.Sort(denied)
	if len(denied) == 0 {
		return nil
	}
	return []complaint{inform("to limit the clients, publish on 127.0.0.1, or create a policy: dnet policy create",
		"ufw denies %s, but that does not close a published port: its packets are forwarded, and miss ufw's rules for incoming traffic", strings.Join(slices.Compact(denied), ", "))}
}

// foreignChains returns other programs' firewall chains at the given netfilter hook. It includes only the chains that
// can drop our traffic.
func (x *examination) foreignChains(hook string) []survey.Chain {
	return slices.DeleteFunc(slices.Clone(x.Machine.Chains), func(c survey.Chain) bool { return c.Hook != hook || !x.Advisable(c) })
}

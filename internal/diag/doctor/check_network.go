package doctor

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/survey"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/util/shellcmd"
)

func (x *examination) checkRecords() []complaint {
	var out []complaint
	for _, d := range x.differences {
		// Leave out differences in the sysctls that networks need, since checkSettings and checkForwarding report
		// them.
		changes := slices.DeleteFunc(slices.Clone(d.Changes), func(line string) bool {
			return strings.HasPrefix(d.Subject, "network ") && strings.Contains(line, ": "+string(netstate.Write)+" sysctl ")
		})
		if len(changes) > 0 {
			out = append(out, warn("dnet repair", "%s: %s", d.Subject, strings.Join(changes, "; ")))
		}
	}
	return out
}

func (x *examination) checkSettings() []complaint {
	var out []complaint
	for _, s := range diag.HostSettings(x.Records) {
		value, known := x.Machine.Sysctls[s.Key]
		if known && value != s.Value && s.Key != diag.KeyForward4 && s.Key != diag.KeyForward6 {
			out = append(out, warn("dnet repair", "%s is %s, but a network requires %s", s.Key, value, s.Value))
		}
	}
	return slices.Compact(out)
}

// checkEncryption reports networks whose traffic between hosts is unencrypted.
func (x *examination) checkEncryption() []complaint {
	var out []complaint
	for _, n := range x.Records.Networks {
		inClear := func(i netstate.Intent) bool { return i.Kind == netstate.Tunneled && !i.Encrypted && !i.Channeled }
		if slices.ContainsFunc(x.Records.Parts(n.Owner()), func(p engine.Part) bool { return slices.ContainsFunc(p.Intents, inClear) }) {
			fix := "if the underlay is not trusted, delete the network and re-create it without --encrypt=false"
			if n.Dynamic {
				fix = "restrict access to the underlay to the cluster's hosts; the network was created by the cluster's manager"
			}
			out = append(out, complaint{
				level:   httpapi.LevelInfo,
				message: fmt.Sprintf("network %q is neither encrypted nor authenticated: a machine on the path can read and forge its traffic", n.Name),
				fix:     fix,
			})
		}
	}
	return out
}

func (x *examination) checkOtherControllers() []complaint {
	count := make(map[string]int)
	var names []string
	for _, l := range x.Machine.Host.Links {
		words := strings.Fields(l.Alias)
		if !strings.HasPrefix(l.Alias, diag.AliasPrefix) || len(words) != 3 || words[1] == x.instance {
			continue
		}
		if count[words[1]]++; count[words[1]] == 1 {
			names = append(names, words[1])
		}
	}
	var out []complaint
	for _, name := range names {
		out = append(out, inform("if that controller's state is lost, remove its leftovers: "+shellcmd.New("dnet repair").Flag("--controller", name).String(),
			"%d links belong to another controller, %s", count[name], name))
	}
	return out
}

// checkManagers reports network managers that manage this engine's links. They may remove addresses or bridge ports,
// which the engine then keeps restoring.
func (x *examination) checkManagers() []complaint {
	links := make(map[string][]string)
	for _, l := range x.Machine.Host.Links {
		if l.Manager != "" && strings.HasPrefix(l.Alias, diag.AliasPrefix+x.instance+" ") {
			links[l.Manager] = append(links[l.Manager], l.Name)
		}
	}
	var out []complaint
	for _, program := range slices.Sorted(maps.Keys(links)) {
		out = append(out, warn(adviseUnmanaged(program),
			"%s manages links that belong to networks, and may change them: %s", program, strings.Join(links[program], " ")))
	}
	return out
}

// adviseUnmanaged says how to keep a network manager away from some links.
func adviseUnmanaged(program string) string {
	setting := "a file /etc/systemd/network/10-unmanaged.network, with Name=LINK under [Match], and Unmanaged=yes under [Link]"
	if program == "NetworkManager" {
		setting = "a file /etc/NetworkManager/conf.d/10-unmanaged.conf, with match-device=interface-name:LINK and managed=0 under [device-unmanaged]"
	}
	return "mark these links as unmanaged: create " + setting + "; then reload " + program
}

// pools returns the subnets of each network.
func (x *examination) pools() map[*cnm.Network][]netip.Prefix {
	out := make(map[*cnm.Network][]netip.Prefix)
	for _, n := range x.Records.Networks {
		for _, s := range slices.Concat(n.Subnets4, n.Subnets6) {
			if s.Pool.Prefix.IsValid() {
				out[n] = append(out[n], s.Pool.Prefix)
			}
		}
	}
	return out
}

func (x *examination) checkSubnets() []complaint {
	pools := x.pools()
	var out []complaint
	report := func(link string, prefix netip.Prefix, what string, isRoute bool) {
		if x.Bridges[link] != nil || prefix.Addr().IsLoopback() || prefix.Addr().IsLinkLocalUnicast() || (netstate.Route{Destination: prefix}).IsDefault() {
			return
		}
		for _, n := range x.Records.Networks {
			for _, pool := range pools[n] {
				if diag.BridgeOf(x.Records, n).Name != "" && pool.Overlaps(prefix) {
					complain := wrong
					if isRoute && prefix.Bits() < pool.Bits() { // only warn: the network still works, and so does the rest of the wider route
						complain = warn
					}
					out = append(out, complain(fmt.Sprintf("move %s to another subnet, or re-create network %q with another --subnet", what, n.Name),
						"subnet %s of network %q overlaps %s of %s", pool, n.Name, prefix, what))
				}
			}
		}
	}
	for _, l := range x.Machine.Host.Links {
		for _, address := range l.Addresses {
			report(l.Name, address.Masked(), fmt.Sprintf("link %q", l.Name), false)
		}
	}
	for _, r := range x.Machine.Host.Routes {
		own := slices.ContainsFunc(x.Machine.Host.Links, func(l survey.Link) bool {
			return l.Name == r.Link && slices.ContainsFunc(l.Addresses, func(a netip.Prefix) bool { return a.Masked() == r.Destination })
		})
		if !own && !(netstate.Route{Gateway: r.Gateway}).IsHostAccess() {
			report(r.Link, r.Destination, fmt.Sprintf("a route through link %q", r.Link), true)
		}
	}
	return out
}

func (x *examination) checkDefaultNetwork() []complaint {
	is := func(n *cnm.Network) bool { return n.Name == x.defaultNetwork }
	if x.defaultNetwork == "" || slices.ContainsFunc(x.Records.Networks, is) {
		return nil
	}
	return []complaint{warn("restart the daemon, which creates it or logs why it cannot; or: "+shellcmd.Line("dnet network create", x.defaultNetwork),
		"the default network %q does not exist: containers are connected only to networks that are specified explicitly", x.defaultNetwork)}
}

func (x *examination) checkIngress() (out []complaint) {
	if x.ingress != nil {
		for problem := range strings.SplitSeq(x.ingress.Error(), "\n") {
			out = append(out, warn("if another program has the port, free it, or publish the service on another one", "%s", problem))
		}
	}
	for _, c := range x.portConflicts {
		out = append(out, warn(c.Advice(), "%s", c))
	}
	if value, known := x.Machine.Sysctls[diag.KeyLoose]; known && value == "0" && x.handsOver {
		out = append(out, warn("sysctl -w net.netfilter.nf_conntrack_tcp_loose=1",
			"conntrack does not pick up established TCP connections: connections to published services break when an address moves to this host"))
	}
	return append(out, x.checkDockerMark()...)
}

func (x *examination) checkPorts() []complaint {
	var out []complaint
	for _, p := range x.Machine.Free {
		out = append(out, wrong("restart the daemon", "%s port %s is published but not reserved: a host process can bind it", p.Protocol, p.Address))
	}
	for _, ep := range x.Records.Endpoints {
		for _, b := range ep.Published {
			if s, taken := x.listener(b); taken && ep.SandboxID != "" {
				out = append(out, warn("stop that process, or publish another port",
					"%s port %s is published for endpoint %q, but a host process listens on %s: it receives none of the DNATed traffic",
					s.Protocol, netip.AddrPortFrom(b.HostIP, s.Address.Port()), ep.Name, s.Address))
			}
		}
	}
	return out
}

// listener returns another program's socket that listens on the host port of binding b, and whether there is one. It
// ignores sockets of our proxy and of the program that embeds this library. It checks only TCP, because our own socket
// that reserves a UDP port looks like a listener.
func (x *examination) listener(b cnm.PortBinding) (survey.Port, bool) {
	if !b.HostIP.IsValid() || b.Proxy || b.Held || netstate.Protocol(b.Protocol) != netstate.TCP {
		return survey.Port{}, false
	}
	i := slices.IndexFunc(x.Machine.Sockets, func(s survey.Port) bool {
		address, port := s.Address.Addr(), s.Address.Port()
		same := address == b.HostIP || (address.Is4() == b.HostIP.Is4() && (address.IsUnspecified() || b.HostIP.IsUnspecified()))
		return same && s.Protocol == netstate.TCP && port >= b.HostPort && int(port) < int(b.HostPort)+b.Count() && !x.proxied(s)
	})
	if i < 0 {
		return survey.Port{}, false
	}
	return x.Machine.Sockets[i], true
}

// proxied reports whether a socket belongs to one of our userland proxies.
func (x *examination) proxied(s survey.Port) bool {
	for _, ep := range x.Records.Endpoints {
		for _, b := range ep.Published {
			in := s.Address.Port() >= b.HostPort && int(s.Address.Port()) < int(b.HostPort)+b.Count()
			if b.Proxy && in && b.HostIP == s.Address.Addr() && netstate.Protocol(b.Protocol) == s.Protocol {
				return true
			}
		}
	}
	return false
}

// checkEphemeral reports long ranges of published ports that overlap the host's ephemeral port range. The engine
// reserves a short range by binding a socket to each port, but does not do so for a long one. The kernel may therefore
// assign a port of a long range to a program on the host.
func (x *examination) checkEphemeral() []complaint {
	fields := strings.Fields(x.Machine.Sysctls[diag.KeyEphemeral])
	if len(fields) != 2 {
		return nil
	}
	first, err1 := strconv.Atoi(fields[0])
	last, err2 := strconv.Atoi(fields[1])
	if err1 != nil || err2 != nil {
		return nil
	}
	var out []complaint
	check := func(b cnm.PortBinding, kind, name string) {
		from, to := int(b.HostPort), int(b.HostPort)+b.Count()-1
		if b.Count() <= maxHeldRange || to < first || from > last || reserved(x.Machine.Sysctls[diag.KeyReserved], max(from, first), min(to, last)) {
			return
		}
		row := fmt.Sprintf("%d-%d", from, to)
		out = append(out, warn("sysctl -w net.ipv4.ip_local_reserved_ports="+strings.TrimPrefix(strings.TrimSpace(x.Machine.Sysctls[diag.KeyReserved])+","+row, ","),
			"ports %s are published for %s %q, and overlap the host's ephemeral port range %d-%d", row, kind, name, first, last))
	}
	for _, ep := range x.Records.Endpoints {
		for _, b := range ep.Published {
			check(b, "endpoint", ep.Name)
		}
	}
	for _, r := range x.serviceRanges {
		check(r.PortBinding, "service", r.Service)
	}
	return out
}

// reserved reports whether all ports from first to last are in a list such as "8080,9000-9100".
func reserved(list string, first, last int) bool {
	for part := range strings.SplitSeq(strings.TrimSpace(list), ",") {
		low, high, ranged := strings.Cut(part, "-")
		if !ranged {
			high = low
		}
		from, err1 := strconv.Atoi(low)
		to, err2 := strconv.Atoi(high)
		if err1 == nil && err2 == nil && from <= first && last <= to {
			return true
		}
	}
	return false
}

func (x *examination) checkBridgePorts() []complaint {
	count := make(map[string]int)
	for _, l := range x.Machine.Host.Links {
		count[l.Master]++
	}
	var out []complaint
	for _, sb := range x.Records.Sandboxes {
		if broken := x.BrokenBridgePort(sb); broken.What != "" {
			out = append(out, wrong(broken.Fix, "%s", broken.What))
		}
	}
	for _, n := range x.Records.Networks {
		bridge := diag.BridgeOf(x.Records, n).Name
		if bridge == "" || count[bridge] < cnm.MostBridgePorts*9/10 {
			continue
		}
		level := warn
		if count[bridge] >= cnm.MostBridgePorts {
			level = wrong
		}
		advice := "connect additional containers to another network"
		if n.IsGateway() {
			advice = cnm.GatewayFullAdvice
		}
		out = append(out, level(advice, "the bridge of network %q uses %d of at most %d ports", n.Name, count[bridge], cnm.MostBridgePorts))
	}
	return out
}

// checkDockerMark reports Docker containers that are backends of a service but cannot be reached at its published
// ports, because Docker's nftables rules do not accept our firewall mark.
func (x *examination) checkDockerMark() []complaint {
	for _, ep := range x.Records.Endpoints {
		sb := x.Sandboxes[ep.SandboxID]
		if sb == nil || len(ep.MemberOf()) == 0 {
			continue
		}
		for _, address := range sb.Runtime.Uplink.Addresses() {
			if bridge, drops := x.DockerDropsServices(address); drops {
				return []complaint{warn(diag.AcceptMarkFix, "Docker's nftables rules drop connections to published services on bridge %q, "+
					"such as those for container %q: its option bridge-accept-fwmark does not accept dnet's mark", bridge, sb.Called())}
			}
		}
	}
	return nil
}

// shadowedPorts reports the published ports of containers that another program's NAT rule takes first.
func (x *examination) shadowedPorts(context.Context, *engine.Engine) (out []complaint) {
	uplink := x.DefaultLink(false)
	for _, c := range x.Machine.Chains {
		if !c.NAT || c.Hook != "prerouting" || c.Priority >= diag.DNATPriority || diag.IsOurChain(c) || c.Family == "ip6" {
			continue
		}
		for _, sb := range x.Records.Sandboxes {
			for _, b := range x.PublishedBy(sb) {
				p := survey.Packet{In: cmp.Or(uplink, diag.OtherLink), Protocol: netstate.Protocol(b.Protocol), Port: b.HostPort, Destination: x.HostAddress(uplink, false), Local: true}
				if verdict, by := c.Trace(p); verdict == survey.Diverted && (b.HostIP == netip.IPv4Unspecified() || b.HostIP == p.Destination) {
					out = append(out, warn("remove that rule: "+diag.ListCommand(c, by),
						"port %d/%s is published for container %q, but %s translates it first", p.Port, p.Protocol, sb.Called(), diag.ChainName(c)))
				}
			}
		}
	}
	return out
}

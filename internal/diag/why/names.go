package why

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/dns/resolvconf"
	"github.com/docker/libnetwork/internal/dns/resolver"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/survey"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/util/shellcmd"
)

// stopIfDockerAnswers ends the trace with an unknown outcome if a Docker container's lookup of a name leads to one of
// Docker's own networks, or may do so. It reports whether it did. addresses are what the name resolves to.
func (l nameLookup) stopIfDockerAnswers(name string, addresses []netip.Addr) bool {
	dockerNetwork, dockerHasReported := l.options.Engine.Naming.AnsweredByDocker(l.packet.container.ID, name)
	resolvesOutsideDnet := len(addresses) > 0 && l.Holder(addresses[0]) == nil

	switch {
	case !dockerHasReported:
		what := fmt.Sprintf("Docker's DNS server is asked for %q first, "+
			"and Docker has not reported the container's networks", name)
		l.trace.markUntraceable(l.packet.describeSender(), what, l.lookUpAdvice(name))
	case dockerNetwork != "" && resolvesOutsideDnet:
		what := fmt.Sprintf("%q resolves to %s on Docker's own network %q, where packets are not followed",
			name, addresses[0], dockerNetwork)
		l.trace.markUntraceable(l.packet.describeSender(), what,
			"for that name on one of dnet's networks, ask for "+name+".NETWORK")
	default:
		return false
	}
	return true
}

// resolveName resolves a name as the sending container would: by its hosts file, and then by DNS. It sets the packet's
// destination, and saves the name's other addresses in the trace. If resolved is false, the trace has ended, and a step
// says why.
func (l nameLookup) resolveName(ctx context.Context, name string) (resolved bool, err error) {
	if l.tryExtraHosts(name) {
		return true, nil
	}

	answer, err := l.options.Engine.Resolve(l.packet.container.ID, name)
	if err != nil {
		return false, err
	}

	config := survey.ClientIn(l.packet.container.NamespacePath())
	dnsAddresses := answer.Addresses
	custom := customServers(config.ResolvConf)
	if custom != nil {
		dnsAddresses = nil // the container does not ask dnet's DNS server
	}

	if l.tryHostsFile(config.Hosts, name, dnsAddresses) {
		return true, nil
	}
	if l.stopIfDockerAnswers(name, answer.Addresses) {
		return false, nil
	}
	if !answer.Known {
		asksOnlyDocker := isDockerContainer(l.packet.container) && !answer.Serving // Docker chooses the upstream servers
		hasServers := len(answer.Servers)+len(custom) > 0 || asksOnlyDocker
		l.explainUnknownName(ctx, name, config.ResolvConf, hasServers)
		return false, nil
	}

	isWithheld := len(answer.Addresses) == 0 && answer.Project == "" && l.dropIfNameIsWithheld(name) // as on superseded data
	if isWithheld || l.explainProjectName(name, answer) {
		return false, nil
	}
	if !l.takeAnswer(ctx, name, answer, config.ResolvConf) {
		return false, nil
	}

	for _, address := range answer.Addresses {
		if address != l.packet.destination && address.Is4() == l.packet.destination.Is4() {
			l.trace.otherAddresses = append(l.trace.otherAddresses, address)
		}
	}

	l.noteProxy(config, name)
	return true, nil
}

// takeAnswer picks the packet's destination from dnet's DNS answer for a name. It returns false if the sender can use
// none of the addresses, or if the DNS server that the sender really asks does not resolve the name.
func (l nameLookup) takeAnswer(ctx context.Context, name string, answer engine.Resolution, resolvConf []byte) bool {
	where := l.packet.describeSender()
	l.packet.destination = l.preferredAddress(answer.Addresses)
	if !l.packet.destination.IsValid() {
		l.trace.drop(where, fmt.Sprintf("%q resolves, but to no address that the source can use", name),
			"connect both to a network on which they share an IP family: "+
				connectCommand("NETWORK", l.packet.container.Called()))
		return false
	}
	if customServers(resolvConf) != nil {
		return l.confirmWithCustomServers(ctx, resolvConf, name)
	}

	sb := l.packet.container
	// Runtime.Namespace is set once Docker has reported the container's start. Serving is true if dnet's own DNS server
	// runs in the container.
	asksDockerDNS := isDockerContainer(sb) && sb.Runtime.Namespace != "" && !answer.Serving
	if asksDockerDNS {
		return l.confirmWithDocker(ctx, name)
	}

	if servers := diag.ServersIn(resolvConf); len(servers) > 0 {
		if _, err := l.lookUp(ctx, servers[0], name); err != nil {
			l.trace.doubt(where, fmt.Sprintf("the daemon has the address %s for %q, but a query from the container fails: %v", l.packet.destination, name, err),
				"see its firewall: "+shellcmd.New("dnet exec", sb.Called()).Program("nft", "list", "ruleset").String())
			return true
		}
	}

	var texts []string
	for _, address := range answer.Addresses {
		texts = append(texts, address.String())
	}
	what := fmt.Sprintf("its DNS server answers %q with %s, from network %s",
		name, strings.Join(texts, ", "), strings.Join(answer.Networks, ", "))
	l.trace.note(where, what)
	return true
}

// preferredAddress returns the first address that suits the source's IP family, or the zero Addr. An IPv6 address gives
// way to a later IPv4 address to which the sender has a route.
func (l nameLookup) preferredAddress(addresses []netip.Addr) netip.Addr {
	var chosen netip.Addr
	for _, address := range addresses {
		if !l.packet.matchesFamily(address) {
			continue
		}

		replacesIPv6 := chosen.Is6() && address.Is4() && l.intendedExit(address) != nil
		if !chosen.IsValid() || replacesIPv6 {
			chosen = address
		}
	}
	return chosen
}

// tryHostsFile looks up a name in hosts, the content of the sender's /etc/hosts. If the file gives an address that is
// not among dnsAddresses, tryHostsFile makes it the packet's destination, adds a step, and returns true.
func (l nameLookup) tryHostsFile(hosts []byte, name string, dnsAddresses []netip.Addr) bool {
	var found netip.Addr
	for line := range strings.Lines(string(hosts)) {
		line, _, _ = strings.Cut(line, "#")
		fields := strings.Fields(line)
		if len(fields) < 2 || !containsName(fields[1:], name) {
			continue
		}
		address, err := netip.ParseAddr(fields[0])
		if err == nil && l.packet.matchesFamily(address.Unmap()) && !found.Is4() { // the first IPv4 entry wins
			found = address.Unmap().WithZone("")
		}
	}

	if !found.IsValid() || slices.Contains(dnsAddresses, found) { // if DNS agrees, the caller reports its answer
		return false
	}

	what := fmt.Sprintf("its hosts file gives %q the address %s", name, found)
	if len(dnsAddresses) > 0 {
		what += fmt.Sprintf(", and hides the address %s that DNS has", dnsAddresses[0])
	}

	l.packet.destination = found
	l.trace.note(l.packet.describeSender(), what)
	return true
}

func containsName(names []string, name string) bool {
	return slices.ContainsFunc(names, func(other string) bool { return strings.EqualFold(other, name) })
}

// customServers returns the name servers in a container's resolv.conf if they bypass the embedded DNS server. It
// returns nil if the file names the embedded server first.
func customServers(resolvConf []byte) []netip.Addr {
	if servers := diag.ServersIn(resolvConf); len(servers) > 0 && servers[0] != diag.EmbeddedServer() {
		return servers
	}
	return nil
}

// lookUp resolves a name at a server, from the sending container.
func (l nameLookup) lookUp(ctx context.Context, server netip.Addr, name string) ([]netip.Addr, error) {
	conn, err := diag.DialServer(l.packet.container.NamespacePath(), server)
	if err != nil {
		return nil, err
	}
	defer conn.Close() //nolint:errcheck // nothing is buffered
	ctx, cancel := context.WithTimeout(ctx, diag.QueryTime)
	defer cancel()
	return resolver.Query(ctx, conn, name, l.packet.destination.Is6())
}

// lookUpInDomains asks a server for the name itself, and then for the name in each search domain. It stops at the first
// error or address.
func (l nameLookup) lookUpInDomains(
	ctx context.Context, server netip.Addr, name string, domains []string,
) ([]netip.Addr, error) {
	const maxSearch = 6 // the C library's traditional limit
	addresses, err := l.lookUp(ctx, server, name)
	for _, domain := range domains[:min(len(domains), maxSearch)] {
		if err != nil || len(addresses) > 0 {
			break
		}
		addresses, err = l.lookUp(ctx, server, name+"."+domain)
	}
	return addresses, err
}

// confirmWithCustomServers checks that a name which dnet resolves also resolves at the servers in the sender's own
// resolv.conf. It reports whether the trace continues. If their answer differs from dnet's, it becomes the packet's
// destination.
func (l nameLookup) confirmWithCustomServers(ctx context.Context, resolvConf []byte, name string) bool {
	servers := customServers(resolvConf)
	search := resolvconf.Parse(resolvConf).Search
	for _, server := range servers {
		addresses, err := l.lookUpInDomains(ctx, server, name, search)
		if len(addresses) > 0 {
			if !slices.Contains(addresses, l.packet.destination) {
				l.packet.destination = addresses[0]
			}
			what := fmt.Sprintf("its DNS server answers %q with %s; its resolv.conf names %s",
				name, l.packet.destination, server.WithZone(""))
			l.trace.note(l.packet.describeSender(), what)
			return l.checkSameFamily()
		}
		if err == nil { // a resolver takes the first answer as final
			break
		}
	}

	what := fmt.Sprintf("its own /etc/resolv.conf names the server %s, which gives no address for %q, "+
		"although dnet's has %s", servers[0].WithZone(""), name, l.packet.destination)
	l.trace.drop(l.packet.describeSender(), what,
		fmt.Sprintf("let that file name only %s: do not mount or write it, and set upstream servers with --dns",
			diag.EmbeddedServer()))
	return false
}

// tryExtraHosts looks up name among the extra entries of the sending container's hosts file, and reports whether it was
// found. If so, the entry's address becomes the packet's destination, because a program in the container would use that
// address without asking DNS.
func (l nameLookup) tryExtraHosts(name string) bool {
	for _, entry := range l.packet.container.ExtraHosts {
		address, _ := netip.ParseAddr(entry.IP) // an entry that does not parse is skipped below
		if entry.IP == cnm.HostGateway {
			address = l.hostAddressFor(l.packet.container)
		}
		if strings.EqualFold(entry.Name, name) && address.IsValid() && l.packet.matchesFamily(address) {
			l.packet.destination = address
			l.trace.note(l.packet.describeSender(),
				fmt.Sprintf("its hosts file gives %q the address %s", name, address))
			return true
		}
	}
	return false
}

// confirmWithDocker checks that a name which dnet resolves also resolves at Docker's DNS server, which the sending
// container asks. It reports whether the trace continues. If Docker's answer differs from dnet's, it becomes the
// packet's destination.
func (l nameLookup) confirmWithDocker(ctx context.Context, name string) bool {
	addresses, err := l.options.Engine.Naming.AskDocker(ctx, l.packet.container, name,
		l.packet.destination.Is6())
	if len(addresses) == 0 {
		what := fmt.Sprintf("Docker's DNS server, which the container asks, has no address for %q", name)
		advice := diag.DockerDNSFix
		if err != nil {
			what = fmt.Sprintf("Docker's DNS server, which the container asks, does not answer for %q", name)
			advice = "if Docker runs, and the container's firewall allows 127.0.0.11, run: " + advice
		}
		l.trace.drop(l.packet.describeSender(), fmt.Sprintf("%s, although dnet's has %s", what, l.packet.destination), advice)
		return false
	}

	if !slices.Contains(addresses, l.packet.destination) {
		l.packet.destination = addresses[0]
	}

	l.trace.note(l.packet.describeSender(),
		fmt.Sprintf("its DNS server answers %q with %s, through Docker's", name, l.packet.destination))
	return true
}

// noteProxy adds a step if the sender has an HTTP proxy variable, and no_proxy does not exempt the destination's name.
// It marks the outcome as doubtful only for common HTTP ports.
func (l nameLookup) noteProxy(config survey.Client, name string) {
	if config.Proxy == "" || l.packet.protocol != netstate.TCP {
		return
	}

	if matchesNoProxy(config.NoProxy, name, l.packet.port) {
		return
	}

	what := fmt.Sprintf("it has the variable %s, and no_proxy lacks %q, "+
		"so its HTTP clients may connect to that proxy instead", config.Proxy, name)
	if slices.Contains([]uint16{80, 443, 8000, 8080, 8443}, l.packet.port) {
		l.trace.doubt(l.packet.describeSender(), what, "add that name to the container's variable no_proxy")
	} else {
		l.trace.note(l.packet.describeSender(), what)
	}
}

// matchesNoProxy reports whether a no_proxy list exempts a name and port. An entry is "*", or a domain with an optional
// port. A domain covers its subdomains too.
func matchesNoProxy(noProxy, name string, port uint16) bool {
	for entry := range strings.SplitSeq(strings.ToLower(noProxy), ",") {
		entry = strings.TrimSuffix(strings.TrimSpace(entry), fmt.Sprint(":", port))
		domain := strings.TrimLeft(entry, "*.")
		inDomain := entry != "" && strings.HasSuffix("."+strings.ToLower(name), "."+domain)
		if entry == "*" || inDomain {
			return true
		}
	}
	return false
}

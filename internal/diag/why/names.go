package why

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/docker/libnetwork/engine"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/dns/resolvconf"
	"github.com/docker/libnetwork/internal/dns/resolver"
	"github.com/docker/libnetwork/internal/kernel/survey"
	"github.com/docker/libnetwork/internal/netstate"
)

// stopIfDockerAnswers ends the trace if a Docker container's name lookup leads to one of Docker's own networks, or may
// do so.
func (l nameLookup) stopIfDockerAnswers(name string, addresses []netip.Addr) bool {
	switch network, known := l.options.Engine.Inside().Naming.AnsweredByDocker(l.packet.container.ID, name); {
	case !known:
		what := fmt.Sprintf("Docker's DNS server is asked for %q first, "+
			"and Docker has not reported the container's networks", name)
		l.trace.markUntraceable(l.packet.describeSender(), what,
			l.lookUpAdvice(name))
	case network != "" && len(addresses) > 0 && l.Holder(addresses[0]) == nil:
		what := fmt.Sprintf("%q resolves to %s on Docker's own network %q, where packets are not followed",
			name, addresses[0], network)
		l.trace.markUntraceable(l.packet.describeSender(), what,
			"for that name on one of dnet's networks, ask for "+name+".NETWORK")
	default:
		return false
	}
	return true
}

// resolveName resolves a name as the sending container would, and sets the packet's destination address.
func (l nameLookup) resolveName(ctx context.Context, name string) (known bool, err error) {
	if l.tryExtraHosts(name) {
		return true, nil
	}

	answer, err := l.options.Engine.Resolve(l.packet.container.ID, name)
	if err != nil {
		return false, err
	}

	client := survey.ClientIn(l.packet.container.NamespacePath())
	usual := answer.Addresses
	own := customServers(client.ResolvConf)
	if own != nil {
		usual = nil
	}

	switch {
	case l.tryHostsFile(client.Hosts, name, usual):
		return true, nil
	case l.stopIfDockerAnswers(name, answer.Addresses):
		return false, nil
	case !answer.Known:
		l.explainUnknownName(ctx, name, client.ResolvConf, len(answer.Servers)+len(own) > 0)
		return false, nil
	}

	if !l.takeAnswer(ctx, name, answer, client.ResolvConf) {
		return false, nil
	}

	for _, address := range answer.Addresses {
		if address != l.packet.destination && address.Is4() == l.packet.destination.Is4() {
			l.trace.otherAddresses = append(l.trace.otherAddresses, address)
		}
	}

	l.noteProxy(client, name)
	return true, nil
}

// takeAnswer picks the packet's destination from dnet's DNS answer for a name. It returns false if the sender can use
// none of the addresses, or if the DNS server that the sender really asks does not resolve the name.
func (l nameLookup) takeAnswer(ctx context.Context, name string, answer engine.Resolution, resolvConf []byte) bool {
	where := l.packet.describeSender()
	var texts []string
	for _, address := range answer.Addresses {
		texts = append(texts, address.String())
		first := !l.packet.destination.IsValid() || (l.packet.destination.Is6() && address.Is4())
		_, _, routed := l.senderRoute(address)
		if l.packet.matchesFamily(address) && first && (routed || !l.packet.destination.IsValid()) {
			l.packet.destination = address
		}
	}

	if !l.packet.destination.IsValid() {
		l.trace.drop(where, fmt.Sprintf("%q resolves, but to no address that the source can use", name),
			"connect both to a network on which they share an IP family: "+
				connectCommand("NETWORK", l.packet.container.Called()))
		return false
	}
	if customServers(resolvConf) != nil {
		return l.confirmWithCustomServers(ctx, resolvConf, name)
	}

	if l.packet.container.Namespace.Kind == cnm.Handover && l.packet.container.Runtime.Namespace != "" &&
		!answer.Serving {
		return l.confirmWithDocker(ctx, name)
	}

	what := fmt.Sprintf("its DNS server answers %q with %s, from network %s",
		name, strings.Join(texts, ", "), strings.Join(answer.Networks, ", "))
	l.trace.note(where, what)
	return true
}

// tryHostsFile reports whether the sender's /etc/hosts overrides a name, and if so makes that address the destination.
// An address in usual, which holds the DNS answer, does not count as an override.
func (l nameLookup) tryHostsFile(hosts []byte, name string, usual []netip.Addr) bool {
	var found netip.Addr
	for line := range strings.Lines(string(hosts)) {
		line, _, _ = strings.Cut(line, "#")
		fields := strings.Fields(line)
		if len(fields) < 2 || !containsName(fields[1:], name) {
			continue
		}
		address, err := netip.ParseAddr(fields[0])
		if err == nil && l.packet.matchesFamily(address.Unmap()) && !found.Is4() {
			found = address.Unmap().WithZone("")
		}
	}

	if !found.IsValid() || slices.Contains(usual, found) {
		return false
	}

	what := fmt.Sprintf("its hosts file gives %q the address %s", name, found)
	if len(usual) > 0 {
		what += fmt.Sprintf(", and hides the address %s that DNS has", usual[0])
	}

	l.packet.destination = found
	l.trace.note(l.packet.describeSender(), what)
	return true
}

func containsName(names []string, name string) bool {
	return slices.ContainsFunc(names, func(other string) bool { return strings.EqualFold(other, name) })
}

// customServers returns the name servers in a container's resolv.conf, or nil if it asks the embedded one first.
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

// lookUpInDomains is lookUp for the name itself, and then for the name in each search domain.
func (l nameLookup) lookUpInDomains(
	ctx context.Context, server netip.Addr, name string, domains []string,
) ([]netip.Addr, error) {
	const maxSearch = 6 // the C library's traditional limit
	addresses, err := l.lookUp(ctx, server, name)
	for i := 0; err == nil && len(addresses) == 0 && i < min(len(domains), maxSearch); i++ {
		addresses, err = l.lookUp(ctx, server, name+"."+domains[i])
	}
	return addresses, err
}

// confirmWithCustomServers checks that a name which dnet resolves also resolves at the servers in the sender's own
// resolv.conf. It reports whether the trace continues.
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
// container asks. It reports whether the trace continues.
func (l nameLookup) confirmWithDocker(ctx context.Context, name string) bool {
	addresses, err := l.options.Engine.Inside().Naming.AskDocker(ctx, l.packet.container, name,
		l.packet.destination.Is6())
	if len(addresses) == 0 {
		what := fmt.Sprintf("Docker's DNS server, which the container asks, has no address for %q", name)
		if err != nil {
			what = fmt.Sprintf("Docker's DNS server, which the container asks, does not answer for %q", name)
		}
		l.trace.drop(l.packet.describeSender(), fmt.Sprintf("%s, although dnet's has %s", what, l.packet.destination),
			diag.DockerDNSFix)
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
func (l nameLookup) noteProxy(c survey.Client, name string) {
	if c.Proxy == "" || l.packet.protocol != netstate.TCP {
		return
	}

	for exception := range strings.SplitSeq(strings.ToLower(c.NoProxy), ",") {
		exception = strings.TrimSuffix(strings.TrimSpace(exception), fmt.Sprint(":", l.packet.port))
		if exception == "*" ||
			(exception != "" && strings.HasSuffix("."+strings.ToLower(name), "."+strings.TrimLeft(exception, "*."))) {
			return
		}
	}

	what := fmt.Sprintf("it has the variable %s, and no_proxy lacks %q, "+
		"so its HTTP clients may connect to that proxy instead", c.Proxy, name)
	if slices.Contains([]uint16{80, 443, 8000, 8080, 8443}, l.packet.port) {
		l.trace.doubt(l.packet.describeSender(), what, "add that name to the container's variable no_proxy")
	} else {
		l.trace.note(l.packet.describeSender(), what)
	}
}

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
	"github.com/docker/libnetwork/internal/util/shellcmd"
)

// explainUnknownName ends the trace for a name that the sender's networks do not have. It records the first reason that
// it finds why the name cannot resolve. Without one, the name is taken for an outside name, and the outcome is unknown.
// hasServers says whether the sender has any upstream name server.
func (l nameLookup) explainUnknownName(ctx context.Context, name string, resolvConf []byte, hasServers bool) {
	if l.dropIfNameIsWithheld(name) || l.dropIfNameIsGone(name) || l.dropIfNameOnOtherNetwork(name) {
		return
	}
	// A name without a dot more likely means a container, and is left to stopIfUnknownBareName.
	if strings.Contains(name, ".") && l.dropIfOnlyInternal(name, customServers(resolvConf)) {
		return
	}

	if !hasServers {
		what := fmt.Sprintf("no container on its networks is named %q, and it has no upstream name server: "+
			"the name does not resolve%s", name, l.suggestNames(name))
		l.trace.drop(l.packet.describeSender(), what,
			"list the container names: dnet ps; for external names, set a name server: dnet run --dns ADDRESS")
		return
	}

	if !l.policies().checkEgressForName(name) || !l.checkKillSwitch(ctx, name) {
		return
	}
	if l.stopIfUnknownBareName(ctx, name, resolvConf) {
		return
	}
	if !l.checkUpstreamServers(ctx, resolvConf) {
		return
	}

	l.trace.outcome.certainty = untraceable
	what := fmt.Sprintf("no container on its networks is named %q, and this command does not look up outside names",
		name)
	l.trace.note(l.packet.describeSender(), what)
	l.trace.advice = l.lookUpAdvice(name)
}

// dropIfNameOnOtherNetwork ends the trace if a name exists only on a network that the sender is not on. It reports
// whether it did.
func (l nameLookup) dropIfNameOnOtherNetwork(name string) bool {
	for _, n := range l.Records.Networks {
		joined := l.isSenderOn(n.ID)
		bareName := withoutNetwork(name, n)
		hidden := n.IsGateway() || !l.mayReveal(n.ID)
		if joined || hidden || strings.Contains(bareName, ".") { // a dotted alias may be a public name too
			continue
		}

		for _, named := range l.names(n.ID) {
			if !containsName(named.Names, bareName) {
				continue
			}
			connect := connectCommand(n.Name, l.packet.container.Called())
			if isDockerContainer(l.packet.container) {
				connect = shellcmd.Line("docker network connect", n.Name, l.packet.container.Called())
			}
			what := fmt.Sprintf("no container on its networks is named %q: that name is on network %q, "+
				"to which it is not connected", name, n.Name)
			l.trace.drop(l.packet.describeSender(), what, "connect both to one network: "+connect)
			return true
		}
	}
	return false
}

// withoutNetwork returns a DNS name in lower case, without the suffix that names the network.
func withoutNetwork(name string, n *cnm.Network) string {
	return strings.TrimSuffix(strings.ToLower(strings.TrimSuffix(name, ".")), "."+strings.ToLower(n.Name))
}

// dropIfNameIsGone ends the trace if a container with that name has left one of the sender's networks, and reports
// whether it did. If the container has only moved to another network, the step says that instead.
func (l nameLookup) dropIfNameIsGone(name string) bool {
	departure, found := l.findDeparture(func(d cnm.Departure) bool { return l.hadName(d, name) })
	if !found {
		return false
	}

	stillRuns := slices.ContainsFunc(l.allContainers(), func(c container) bool {
		return c.id == departure.ContainerID && c.host == departure.Host
	})
	if stillRuns && l.dropIfNameOnOtherNetwork(name) {
		return true
	}

	l.trace.gone = &departure
	what := fmt.Sprintf("no container on its networks is named %q any more", name)
	l.trace.drop(l.packet.describeSender(), what, adviceListStopped)
	return true
}

// dropIfNameIsWithheld ends the trace if a container has the name, but DNS leaves it out because the container is not
// ready. It reports whether it did.
func (l nameLookup) dropIfNameIsWithheld(name string) bool {
	for _, ep := range l.Members[l.packet.container.ID] {
		if !l.mayReveal(ep.NetworkID) {
			continue
		}

		directory := cnm.DirectoryOf(l.options.Engine.View(), ep.NetworkID)
		backend, found := findWithheld(directory, strings.TrimSuffix(name, "."))
		if n := l.Networks[ep.NetworkID]; !found && n != nil { // the name may be NAME.NETWORK
			backend, found = findWithheld(directory, withoutNetwork(name, n))
		}
		if !found {
			continue
		}

		what := fmt.Sprintf("%q does not resolve, because container %q%s is not ready: %s",
			name, diag.Plain(backend.Names[0]), l.onHostSuffix(backend.Host), diag.Plain(cnm.DescribeReason(backend.Reason)))
		l.trace.drop(l.packet.describeSender(), what, adviceListStopped)
		l.trace.unready = append(l.trace.unready, backend)
		return true
	}
	return false
}

// findWithheld returns a container that would have a DNS name if it were ready. As in DNS, letter case is ignored.
func findWithheld(directory cnm.Directory, name string) (cnm.Backend, bool) {
	for named := range directory.ContainersCalled(name) {
		for withheldName, reason := range named.Withheld {
			if reason != "" && strings.EqualFold(withheldName, name) {
				return cnm.Backend{Named: *named, Reason: reason}, true
			}
		}
	}
	return cnm.Backend{}, false
}

// dropIfOnlyInternal ends the trace for an outside name if the sender has only internal networks, and no name server on
// one of them. It reports whether it did.
func (l nameLookup) dropIfOnlyInternal(name string, resolvConfServers []netip.Addr) bool {
	var networkNames []string
	for _, ep := range l.Members[l.packet.container.ID] {
		n := l.Networks[ep.NetworkID]
		if n == nil || !n.Internal {
			return false
		}
		if l.mayReveal(n.ID) {
			networkNames = append(networkNames, fmt.Sprintf("%q", n.Name))
		}
	}

	isReachable := func(server netip.Addr) bool {
		return server.IsLoopback() || l.inNetworksOf(l.packet.container, server)
	}
	servers := slices.Concat(resolvConfServers, l.ChosenServers(l.options.Engine, l.packet.container))
	onRuntimeBridge := len(l.packet.container.Runtime.Uplink.Addresses()) > 0 // which may lead outside
	// networkNames is empty if the sender has no network that the answer may mention.
	if len(networkNames) == 0 || onRuntimeBridge || slices.ContainsFunc(servers, isReachable) {
		return false
	}

	l.trace.drop(l.packet.describeSender(),
		fmt.Sprintf("no container on its networks is named %q, and it is on internal networks only (%s), "+
			"which reach no outside address",
			name, strings.Join(networkNames, ", ")), l.packet.adviseRoutedNetwork())
	return true
}

// stopIfUnknownBareName ends the trace for a name without a dot, unless the sender's name servers resolve it, for
// example through a search domain. It reports whether it ended the trace. A worker's question gets no query, so its
// outcome is unknown if the sender has a search domain.
func (l nameLookup) stopIfUnknownBareName(ctx context.Context, name string, resolvConf []byte) bool {
	if strings.Contains(name, ".") {
		return false
	}
	if hasEgressPolicy(l.options.Engine.View(), l.packet.container) {
		// Send no query: the policy would start to allow the addresses in the answer.
		return false
	}

	domains := resolvconf.Parse(resolvConf).Search
	hasSearchDomain := slices.ContainsFunc(domains, func(domain string) bool { return domain != "." })
	if l.forWorker && hasSearchDomain {
		what := fmt.Sprintf("no container on its networks is named %q, "+
			"and its search domains are not tried for a worker's question%s", name, l.suggestNames(name))
		l.trace.markUntraceable(l.packet.describeSender(), what, l.lookUpAdvice(name))
		return true
	}

	if servers := diag.ServersIn(resolvConf); len(servers) > 0 && !l.forWorker {
		// An error gives the client no address either.
		addresses, _ := l.lookUpInDomains(ctx, servers[0], name, domains)
		if len(addresses) > 0 {
			return false
		}
	}

	what := fmt.Sprintf("no container on its networks is named %q%s", name, l.suggestNames(name))
	l.trace.drop(l.packet.describeSender(), what, adviceListStopped)
	return true
}

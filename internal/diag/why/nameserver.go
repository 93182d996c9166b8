package why

import (
	"context"
	"fmt"
	"slices"

	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/dns/resolvconf"
	"github.com/docker/libnetwork/internal/dns/resolver"
	"github.com/docker/libnetwork/internal/util/shellcmd"
)

// checkUpstreamServers sends a test query to the servers that resolve outside names for the sender: those in its own
// resolv.conf, those set with --dns, or else the host's. If they fail for a known reason, it records a drop and returns
// false. If they are only silent, it adds a note.
func (l nameLookup) checkUpstreamServers(ctx context.Context, resolvConf []byte) bool {
	e := l.options.Engine
	namespace := l.packet.container.NamespacePath()
	if namespace == "" || hasEgressPolicy(e.View(), l.packet.container) {
		// The test needs a namespace to send from, and an egress policy may block the query on purpose.
		return true
	}
	if obstacle := l.options.StaleServers(ctx, l.packet.container, resolvConf); obstacle.What != "" {
		l.trace.drop(l.packet.describeSender(), obstacle.What, obstacle.Fix)
		return false
	}
	if l.forWorker {
		return true
	}

	containerServers := customServers(resolvConf)
	if containerServers == nil {
		containerServers = l.ChosenServers(e, l.packet.container) // set with --dns
	}
	servers := containerServers
	usesHostServers := len(containerServers) == 0
	if usesHostServers {
		namespace = e.HostNamespace()        // the host queries its own servers for the container
		servers, _ = l.options.NameServers() // doctor reports the error
	}

	queries := diag.QueryServers(ctx, namespace, servers...)
	if usesHostServers && slices.ContainsFunc(queries, func(q diag.Query) bool { return q.Resolves }) {
		l.testDockerResolver(ctx, resolvConf)
	}
	if len(servers) == 0 || slices.ContainsFunc(queries, diag.Query.Answered) {
		return true
	}

	// No server has answered. If they are the container's own, look for a rule or route that blocks them.
	if obstacle := BlockedServers(ctx, l.Scene, l.options, l.packet.container, containerServers); obstacle.What != "" {
		l.trace.drop(l.packet.describeSender(), obstacle.What, obstacle.Fix)
		return false
	}
	what := fmt.Sprintf("its upstream name server %s does not answer a test query, "+
		"so only cached outside names can resolve", servers[0].WithZone(""))
	l.trace.note(l.packet.describeSender(), what)
	return true
}

// testDockerResolver adds a step if a Docker container, whose upstream servers are unknown, cannot resolve the test
// query that the host has resolved.
func (l nameLookup) testDockerResolver(ctx context.Context, resolvConf []byte) {
	_, upstreamIsKnown := resolvconf.InheritedByDocker(resolvConf) // then StaleServers has checked them
	if !isDockerContainer(l.packet.container) || upstreamIsKnown {
		return
	}

	query := diag.QueryServers(ctx, l.packet.container.NamespacePath(), diag.EmbeddedServer())[0]
	if !query.Resolves {
		l.trace.note(l.packet.describeSender(),
			"its DNS server does not resolve a test query, although the host's does; "+
				"Docker keeps a container's upstream servers until the container restarts")
	}
}

// lookUpAdvice returns advice on how to resolve a name as the sending container does. "dnet exec" would not use a
// Docker container's own resolv.conf.
func (l nameLookup) lookUpAdvice(name string) string {
	command := shellcmd.New("dnet exec", l.packet.container.Called()).Program("getent", "ahosts", name).String()
	if isDockerContainer(l.packet.container) {
		command = shellcmd.Line("docker exec", l.packet.container.Called(), "getent", "ahosts", name)
	}
	return "retry with an address of that name; to look it up: " + command
}

// checkKillSwitch reports whether the host forwards the sending container's DNS queries to upstream servers, and
// records a drop if not. The host holds the queries back ("detains" them) if the container's own firewall or VPN would
// block them, as a kill switch does.
func (l nameLookup) checkKillSwitch(ctx context.Context, name string) bool {
	switch l.options.Engine.Naming.Detention(ctx, l.packet.container.ID) {
	case resolver.Detained:
		what := fmt.Sprintf("no container on its networks is named %q, and %s: unless the name is cached, "+
			"the answer is SERVFAIL", name, diag.KillSwitch)
		l.trace.drop(l.packet.describeSender(), what, diag.FixKillSwitch)
		return false
	case resolver.PartlyDetained:
		l.trace.note(l.packet.describeSender(),
			diag.KillSwitch+": external names resolve only if it reaches a name server itself")
	}
	return true
}

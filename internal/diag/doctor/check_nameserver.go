package doctor

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"syscall"

	"github.com/docker/libnetwork/internal/cluster/agent"
	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/diag/why"
	"github.com/docker/libnetwork/internal/dns/resolvconf"
	"github.com/docker/libnetwork/internal/dns/resolver"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/survey"
)

// detainedContainers returns a finding for each container whose own firewall or VPN blocks DNS queries. The host does
// not forward such a container's queries. The finding is a warning if any of the container's queries has failed.
// Otherwise it is only informational, because a container with a VPN often has its own resolver.
func (x *examination) detainedContainers(ctx context.Context, e *engine.Engine) (out []complaint) {
	for _, sb := range x.Records.Sandboxes {
		detention, say := e.Naming.Detention(ctx, sb.ID), inform
		if detention == resolver.NotDetained {
			continue
		}
		if e.ResolverStatistics(sb.ID).Failed > 0 {
			say = warn
		}
		result := "external names get SERVFAIL"
		if detention == resolver.PartlyDetained {
			result = "external names resolve only if it reaches a name server itself"
		}
		out = append(out, say(diag.FixKillSwitch, "container %q: %s: %s", sb.Called(), diag.KillSwitch, result))
	}
	return out
}

func lacksNameServer(ctx context.Context, o diag.Options) bool {
	servers, err := o.NameServers()
	libcDefault := netip.AddrFrom4([4]byte{127, 0, 0, 1})
	return err == nil && len(servers) == 0 && !diag.QueryServers(ctx, o.Engine.HostNamespace(), libcDefault)[0].Answered()
}

// checkNameServerExists reports a host without a name server. A site may be offline on purpose, so this is a warning only if
// resolv.conf is a dangling link, or another host has a name server.
func (x *examination) checkNameServerExists() []complaint {
	const fix = "add one to /etc/resolv.conf, or set one per network with --dns"
	const message = "the host has no name server configured: containers can resolve only container names"
	if !x.lacksNameServer {
		return nil
	}

	path := x.options.ResolvConfPath()
	if _, err := os.Stat(path); err != nil {
		if target, err := os.Readlink(path); err == nil {
			return []complaint{warn("start the program that writes that file, or replace the link", message+"; %s is a link to %q, which does not exist", path, target)}
		}
	}
	if slices.ContainsFunc(x.cluster.Peers, func(p agent.Peer) bool { return x.cluster.inquiries[p.ID].HasNameServer }) {
		return []complaint{warn(fix, message+"; other hosts have one")}
	}
	return []complaint{inform(fix, message)}
}

// checkResolvConf sends a test query to each of the host's name servers, from the host's own network namespace.
func (x *examination) checkResolvConf(ctx context.Context, e *engine.Engine) (out []complaint) {
	servers, err := x.options.NameServers()
	if err != nil {
		return []complaint{unchecked("%v", err)}
	}
	if len(servers) == 0 {
		return nil // checkNameServerExists reports that
	}
	all := diag.QueryServers(ctx, e.HostNamespace(), servers...)
	if !slices.ContainsFunc(all, func(q diag.Query) bool {
		return !q.To.Addr().IsLoopback() || (q.From.IsValid() && !errors.Is(q.Err, syscall.ECONNREFUSED))
	}) {
		return []complaint{wrong("start the host's name server, or add another one to /etc/resolv.conf",
			"all of the host's name servers are on loopback (%s), and none is running", servers[0])}
	}
	working := slices.ContainsFunc(all, func(q diag.Query) bool { return q.Resolves })
	for _, q := range all {
		if q.Answered() {
			continue
		}
		say, cause := warn, x.whySilent(e, q)
		if working && (!q.From.IsValid() || (all[0].Resolves && resolvconf.IsResolvedStub(servers[0]))) {
			say = inform // a server without a route costs no time, and systemd-resolved may use TLS
		}
		out = append(out, say(cause.Fix, "the host's name server %s does not answer: %s", q.To.Addr(), cause.What))
	}
	if len(out) == 0 && !working {
		out = append(out, inform("if the host should have internet, check that server's access list and its upstream servers",
			"the host's name server %s answers, but does not resolve the root zone, so public names may fail", servers[0]))
	}
	return out
}

// whySilent explains why a name server has not answered the host's test query.
func (x *examination) whySilent(e *engine.Engine, q diag.Query) diag.Obstacle {
	const fix = "start that server, or replace it in the host's DNS settings"
	server := q.To.Addr().WithZone("")
	if way, err := survey.RouteOf(e.HostNamespace(), "", netip.Addr{}, server); err == nil && way.Link == "" && !x.hasDefaultRoute() {
		return diag.Obstacle{What: "the host has no default route", Fix: fixDefaultRoute}
	}
	if diverted := x.DivertedNeighbour(e, server); diverted.What != "" {
		return diverted
	}
	switch found := why.BlockedOnHost(x.Scene, x.options, server); {
	case found.What != "":
		return found
	case errors.Is(q.Err, syscall.ECONNREFUSED):
		return diag.Obstacle{What: "nothing listens on its UDP port 53, or a firewall rejects the query", Fix: fix}
	case errors.Is(q.Err, os.ErrDeadlineExceeded):
		return diag.Obstacle{What: fmt.Sprintf("no reply came within %s, so outside names fail or are slow", diag.QueryTime), Fix: fix}
	}
	return diag.Obstacle{What: q.Err.Error(), Fix: fix}
}

// checkChosenServers reports the first container that cannot reach its configured name servers because the host blocks the queries.
func (x *examination) checkChosenServers(ctx context.Context, e *engine.Engine) []complaint {
	for _, sb := range x.Records.Sandboxes {
		if found := why.BlockedServers(ctx, x.Scene, x.options, sb, x.ChosenServers(e, sb)); found.What != "" {
			return []complaint{warn(found.Fix, "container %q: %s", sb.Called(), found.What)}
		}
	}
	return nil
}

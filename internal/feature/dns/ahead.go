package dns

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/dns/resolver"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/util/parallel"
	"github.com/docker/libnetwork/internal/util/undo"
)

// A Docker container has Docker's DNS server at 127.0.0.11. Our server intercepts the container's queries, and passes
// those for unknown names on to Docker's server. Docker forwards queries from the host's namespace, which bypasses
// egress policies. A container under an egress policy is therefore cut off from Docker's server, and we forward its
// allowed queries ourselves.

// isDockerSandbox reports whether a sandbox, which may be nil, is that of a Docker container.
func isDockerSandbox(sb *cnm.Sandbox) bool {
	return sb != nil && sb.Namespace.Kind == cnm.Handover && sb.NamespacePath() != ""
}

// redirectMode returns how a Docker container's DNS queries are divided between our server and Docker's.
func redirectMode(v *cnm.View, sandboxID string) netstate.RedirectMode {
	sb := v.Sandbox(sandboxID)
	if !isDockerSandbox(sb) || !asksForServer(v, sb) {
		return netstate.RedirectOff
	}
	if egress := cnm.EgressOf(v, sb); egress.Selected() && !egress.Audit { // an egress policy is enforced
		return netstate.RedirectExclusive
	}
	return netstate.RedirectAhead
}

// needsNoConntrack reports whether a Docker container can do without Docker's NAT rules, and the conntrack that they turn on.
// A container with CAP_NET_ADMIN may read or edit those rules, as kind's nodes do. Draining a backend counts its UDP flows in
// conntrack.
func needsNoConntrack(v *cnm.View, sandboxID string) bool {
	isBackend := func(ep *cnm.Endpoint) bool { return ep.Service != "" }
	return v.Sandbox(sandboxID).Runtime.NoNetAdmin && !slices.ContainsFunc(v.Members(sandboxID), isBackend)
}

// dockerNames returns the names that Docker's DNS server has for a local network, or nil if there are none.
func dockerNames(v *cnm.View, networkID string) *resolver.Names {
	var all []resolver.Record
	for _, ep := range v.EndpointsOf(networkID) {
		if sb := v.Sandbox(ep.SandboxID); sb == nil || sb.Runtime.Exited {
			continue
		}
		for i, name := range strings.Fields(ep.Labels[cnm.LabelLocalNames]) {
			all = append(all, resolver.Record{Name: name, Addrs: cnm.Addresses(ep), Reverse: i == 0})
		}
	}
	if all == nil {
		return nil
	}
	return resolver.NewNames(all, nil, nil)
}

// runsAhead reports whether sb is a running Docker container whose queries our DNS server should intercept.
func (f *Feature) runsAhead(ctx context.Context, v *cnm.View, sb *cnm.Sandbox) bool {
	if !isDockerSandbox(sb) || !asksForServer(v, sb) {
		return false
	}
	alive, err := f.Host.Namespaces().Alive(ctx, sb.NamespacePath())
	return alive && err == nil
}

// affectedRedirects returns the DNS state of each Docker container whose DNS redirect rule the change may affect. That
// firewall rule sends the container's queries to our DNS server instead of Docker's. Containers without such a redirect
// are omitted.
func (f *Feature) affectedRedirects(v *cnm.View, c *cnm.Change) (out []*sandboxDNS) {
	for _, id := range cnm.EgressSandboxIDs(v, c) { // egress policies decide a redirect's mode
		state := f.known(id)
		hasRedirect := state != nil && state.ahead.Load() != nil
		if hasRedirect {
			out = append(out, state)
		}
	}
	return out
}

// reserveRedirects schedules an update of the firewall rules that redirect Docker containers' DNS queries to our
// server. The rules are written before the change's records become visible. This way, a query is never checked against
// records that are newer than the rules.
//
// If a rule cannot be written for a container with an egress policy, the change fails, because the container could
// bypass the policy through Docker's DNS server. Repairs and changes from other hosts never fail for this reason.
func (f *Feature) reserveRedirects(u *undo.Stack, before, after *cnm.View, c *cnm.Change) {
	boxes := f.affectedRedirects(after, c)
	if len(boxes) == 0 {
		return
	}
	u.Push("restore the DNS redirects", func(ctx context.Context) error {
		return writeRedirects(ctx, boxes, func() *cnm.View { return before })
	})
	c.BeforePublish(func(ctx context.Context) error {
		err := writeRedirects(ctx, boxes, func() *cnm.View { return after })
		if !c.Repair && !c.LocalOnly {
			return err
		}
		return nil
	})
}

// followRedirects rewrites Docker containers' DNS redirect rules after a commit, using the latest records.
// reserveRedirects has already written the rules once, but a concurrent change to a policy or to a container's labels
// may have made them stale.
func (f *Feature) followRedirects(v *cnm.View, c *cnm.Change) {
	if boxes := f.affectedRedirects(v, c); len(boxes) > 0 {
		c.AfterUnlock(func(ctx context.Context) {
			_ = writeRedirects(ctx, boxes, f.Core.View) // it logs its own errors
		})
	}
}

// writeRedirects writes several Docker containers' DNS redirect rules in parallel, from the records that view returns.
func writeRedirects(ctx context.Context, boxes []*sandboxDNS, view func() *cnm.View) error {
	errs := make([]error, len(boxes))
	parallel.Each(len(boxes), func(i int) { errs[i] = boxes[i].writeRedirect(ctx, view) })
	return errors.Join(errs...)
}

// writeRedirect writes the rule that redirects a Docker container's DNS queries to our server. It logs all errors, but
// returns them only if an egress policy is enforced on the container.
func (b *sandboxDNS) writeRedirect(ctx context.Context, view func() *cnm.View) error {
	sb := b.ahead.Load() // the Docker container's sandbox
	mode := netstate.RedirectOff

	// Keep writes the rules that the callback returns, and restores them if another program changes them.
	err := b.f.Core.Keep(ctx, core.Scope{Kind: kindRedirect, ID: b.id}, func(*cnm.View) (core.Kept, error) {
		v := view()
		mode = redirectMode(v, b.id)
		if b.server.Load() == nil {
			// Without our server, the queries go to Docker's. A running container would then bypass its egress policy.
			if mode == netstate.RedirectExclusive && b.f.runsAhead(ctx, v, sb) {
				return core.Kept{}, errors.New("the DNS server is not running")
			}
			return core.Kept{}, nil
		}

		b.updateScope(v)
		redirect := *b.redirect.Load()
		redirect.Mode = mode
		redirect.Stateless = mode == netstate.RedirectAhead && needsNoConntrack(v, b.id)
		b.exclusive.Store(mode == netstate.RedirectExclusive)

		part := netstate.Part{Owner: sb.Owner(), Namespace: sb.NamespacePath(), Tables: []netstate.Table{redirect}}
		return core.Kept{Parts: []netstate.Part{part}}, nil
	})
	if err == nil {
		return nil
	}

	if alive, aliveErr := b.f.Host.Namespaces().Alive(ctx, sb.NamespacePath()); !alive && aliveErr == nil {
		return nil // the container has exited
	}

	b.f.Log.Error("redirect the DNS queries of a container", "container", sb.ContainerID, "error", err)
	if mode != netstate.RedirectExclusive {
		return nil
	}
	return cnm.Wrap("confine the DNS queries of container "+sb.ContainerID, err)
}

// forwardToDocker configures our DNS server to use Docker's DNS server as its upstream. The path parameter is the
// container's network namespace, in which Docker's server listens. Queries that an egress policy allows bypass Docker's
// server: they go from the host's namespace directly to the external DNS servers.
func (b *sandboxDNS) forwardToDocker(path string, o *resolver.Options) {
	docker := []resolver.Upstream{{
		Address: netip.AddrPortFrom(resolverAddress(), dnsPort), Key: b.id, Relay: true,
		Cache: dockerCache{box: b, namespace: path},
		Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
			return b.f.Host.Container().DialBehind(ctx, path, network, address)
		},
	}}
	o.Upstreams = func() []resolver.Upstream { return docker }
	o.Bypass = func(name string) []resolver.Upstream { return b.bypassDocker(path, name) }
	o.Isolated = func() bool { return len(b.nameServers()) == 0 && (b.exclusive.Load() || len(b.dockerNetworks()) == 0) }
	o.TrustedUpstreams = func() []resolver.Upstream {
		if len(b.nameServers()) == 0 { // for example, the container has only internal networks
			return nil
		}
		return b.trustedServers()
	}
	o.SplitDomains = func() []string {
		bypassesDocker := b.exclusive.Load() || b.followsHost(path)
		if !bypassesDocker || len(b.nameServers()) == 0 {
			return nil
		}
		return b.splitDomains()
	}
}

// AskDocker looks up a name as a Docker container would, by querying the resolver address inside its namespace. A real
// query is needed: unless our server intercepts it, only Docker knows whether it is forwarded to our server.
func (f *Feature) AskDocker(ctx context.Context, sb *cnm.Sandbox, name string, ipv6 bool) ([]netip.Addr, error) {
	conn, err := f.Host.Container().Dial(ctx, sb.NamespacePath(), "udp", netip.AddrPortFrom(resolverAddress(), dnsPort).String())
	if err != nil {
		return nil, err
	}
	defer conn.Close() //nolint:errcheck // nothing is buffered
	return resolver.Query(ctx, conn, name, ipv6)
}

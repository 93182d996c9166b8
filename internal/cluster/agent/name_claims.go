package agent

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
)

// This file claims the names of Compose services as their containers appear; see [cnm.NameClaim].

// kindNameClaims is the task that claims the names of a network's containers. It is queued by network ID.
const kindNameClaims = "the names of Compose services"

// claimant is a container that has the name of its Compose service, which its project has not claimed yet.
type claimant struct {
	project, name string
	// since is the earliest sign of the project in the cluster.
	since time.Time
	// isOurs is true if this host makes the claim: the container runs here, or on a worker, which cannot write claims.
	isOurs bool
}

// followNameClaims queues the networks in which a change may have left a name unclaimed.
func (a *Agent) followNameClaims(v *cnm.View, c *cnm.Change) {
	if a.options.Transient {
		return
	}

	for _, id := range c.SandboxIDs() {
		for _, ep := range v.Members(id) {
			if n := v.Network(ep.NetworkID); hasNameClaims(n) && len(localClaimants(v, n, ep)) > 0 {
				a.core.Queue.Add(kindNameClaims, n.ID)
			}
		}
	}

	for _, p := range c.Elsewhere {
		n := v.Network(cmp.Or(p.Is, p.Was).NetworkID)
		if !hasNameClaims(n) {
			continue
		}

		isDue := c.Cluster != nil || cnm.HostsChanged(p) // as after a start, an outage or a release of names
		for _, d := range cnm.ChangedRemotes(p) {
			isDue = isDue || (d.Is != nil && len(remoteClaimants(v, n, d.Is)) > 0)
		}
		if isDue {
			a.core.Queue.Add(kindNameClaims, n.ID)
		}
	}
}

// hasNameClaims reports whether a network, which may be nil, is an overlay of the cluster. Only there do hosts know the labels
// of each other's containers.
func hasNameClaims(n *cnm.Network) bool { return isGlobal(n) && n.TunnelID != 0 && !n.Dynamic }

// mayClaim reports whether this host can write claims now.
func mayClaim(c *cnm.Cluster) bool { return !c.Worker && c.Live && c.Outage == "" }

// claimNames claims the unclaimed names of a network's containers. If several projects have a name, the oldest gets it.
func (a *Agent) claimNames(ctx context.Context, networkID string) error {
	v := a.core.View()
	n, cluster := v.Network(networkID), v.Cluster()
	if n == nil || cluster == nil || v.Elsewhere(networkID) == nil {
		return nil // learning of the other hosts queues the task again
	}
	if !mayClaim(cluster) {
		return nil
	}

	claimants := listClaimants(v, n)
	if len(claimants) == 0 {
		return nil
	}

	err := a.EditNames(ctx, networkID, func(draft *cnm.Network) (err error) {
		for _, c := range claimants {
			if draft.NameClaims, err = draft.NameClaims.Claim(c.project, c.name); err != nil && !errors.Is(err, cnm.Invalid) { // any text can be a label
				return err
			}
		}
		return nil
	})
	if errors.Is(err, cnm.Conflict) || (err != nil && a.Table.Failing()) {
		return core.ErrPending
	}
	return unlessDeleted(networkID, err)
}

// EditNames is like [core.Core.EditNames], but edit gets the latest record. It tries again if another host changes the network
// at the same time.
func (a *Agent) EditNames(ctx context.Context, networkID string, edit func(draft *cnm.Network) error) (err error) {
	const attempts = 5
	for range attempts {
		if err = a.syncPolicies(ctx, networkID); err == nil {
			err = a.core.EditNames(ctx, networkID, edit)
		}
		if !errors.Is(err, cnm.Conflict) {
			break
		}
	}
	return err
}

// listClaimants returns the claims that this host must make in a network, together with those of their namesakes on other
// hosts. The oldest project comes first.
func listClaimants(v *cnm.View, n *cnm.Network) (all []claimant) {
	for _, ep := range v.EndpointsOf(n.ID) {
		all = append(all, localClaimants(v, n, ep)...)
	}
	for r := range cnm.RemotesOf(v, n.ID).Values() {
		all = append(all, remoteClaimants(v, n, r)...)
	}

	ourNames := make(map[string]bool)
	for _, c := range all {
		ourNames[c.name] = ourNames[c.name] || c.isOurs
	}
	all = slices.DeleteFunc(all, func(c claimant) bool { return !ourNames[c.name] })

	slices.SortFunc(all, func(a, b claimant) int { return cmp.Or(a.since.Compare(b.since), cmp.Compare(a.project, b.project)) })
	return all
}

func localClaimants(v *cnm.View, n *cnm.Network, ep *cnm.Endpoint) (out []claimant) {
	sb := v.Sandbox(ep.SandboxID)
	if sb == nil {
		return nil
	}

	member := cnm.ProjectMemberOf(sb.Runtime.Labels, n.Name)
	for _, name := range unclaimedNames(n, member, ep.MemberOf()) {
		since := projectStart(v, member.Project, cnm.SharedNetworks(v, sb.ID, n), ep.Created)
		out = append(out, claimant{project: member.Project, name: name, since: since, isOurs: true})
	}
	return out
}

func remoteClaimants(v *cnm.View, n *cnm.Network, r *cnm.RemoteEndpoint) (out []claimant) {
	member := cnm.ProjectMemberOf(r.Labels, n.Name)
	for _, name := range unclaimedNames(n, member, strings.Split(r.Labels[cnm.LabelName], "\n")) {
		isWorker := func(node cnm.Node) bool { return node.ID == r.Node && node.Worker }
		out = append(out, claimant{
			project: member.Project,
			name:    name,
			since:   projectStart(v, member.Project, r.Networks, time.Unix(0, r.Published)),
			isOurs:  v.Cluster() != nil && slices.ContainsFunc(v.Cluster().Nodes, isWorker),
		})
	}
	return out
}

// unclaimedNames returns the names of a container's services that it has in a network, and that its project has not claimed. The
// container of "docker compose run" has the labels of its service, but not the name.
func unclaimedNames(n *cnm.Network, member cnm.ProjectMember, has []string) (names []string) {
	for _, name := range member.Services {
		if slices.Contains(has, name) && !n.NameClaims.Of(name).Has(member.Project) {
			names = append(names, strings.ToLower(name))
		}
	}
	return names
}

// projectStart estimates when a project was first deployed, from one container's start and networks. Each release replaces
// containers, whereas the networks that Compose has named after the project stay.
func projectStart(v *cnm.View, project string, networks []string, started time.Time) time.Time {
	for _, name := range append(slices.Clip(networks), project+"_default") {
		if n := v.NetworkByName(name); isGlobal(n) && strings.HasPrefix(name, project+"_") && n.Created.Before(started) {
			started = n.Created
		}
	}
	return started
}

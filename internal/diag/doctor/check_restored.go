package doctor

import (
	"context"
	"fmt"
	"time"

	"github.com/docker/libnetwork/internal/cluster/agent"
	"github.com/docker/libnetwork/internal/cluster/store"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/util/shellcmd"
)

// This file has the findings about the data that a restore, a recovery or a split has left behind, and about the standby backup.

// readTime is how long these checks wait for the cluster store.
const readTime = 2 * time.Second

// replacedNetworks reports the restored networks that were deleted in favour of a newer network which still exists.
func replacedNetworks(ctx context.Context, e *engine.Engine) (out []complaint) {
	if e.Shared == nil || !e.Shared.Synced() || e.Shared.Failing() || e.Shared.Restricted(e.ID()) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, readTime)
	defer cancel()
	replacements, err := e.Shared.Replacements(ctx)
	if err != nil {
		return []complaint{unchecked("whether a restore has replaced networks: %s", diag.Plain(err.Error()))}
	}
	for _, r := range replacements {
		if n := e.View().Network(r.NetworkID); n != nil {
			out = append(out, replacedNetwork(r, n))
		}
	}
	return out
}

// unpublishedPolicies reports the policy changes that this host still enforces, although a recovery has rolled them
// back in the cluster store. An administrator host soon publishes them again, so the finding persists only on a worker.
func unpublishedPolicies(ctx context.Context, e *engine.Engine) []complaint {
	if e.Shared == nil || e.Shared.Failing() {
		return nil // there is no cluster store to compare with, or it does not answer
	}
	ctx, cancel := context.WithTimeout(ctx, readTime)
	defer cancel()

	changes, err := e.Agent.UnpublishedPolicies(ctx)
	if err != nil {
		return []complaint{unchecked("whether the cluster has lost policies: %s", diag.Plain(err.Error()))}
	}
	if len(changes) == 0 {
		return nil
	}
	return []complaint{warn("repeat the changes on an administrator host; to discard one, repeat it there and then undo it",
		"this host enforces changes that the cluster has lost in a recovery: %s", listChanges(changes))}
}

func replacedNetwork(r store.Replacement, newer *cnm.Network) complaint {
	message := fmt.Sprintf("the restored network %q was deleted, because the newer network %q has its subnet or VNI", diag.Plain(r.Deleted), newer.Name)
	if r.Deleted == newer.Name {
		message = fmt.Sprintf("the restored network %q was replaced by the newer network of that name", newer.Name)
	}
	if len(r.Lost)+len(r.Added) == 0 {
		return inform(`"dnet repair" ends this report`, "%s", message)
	}
	if len(r.Lost) > 0 {
		message += "; no longer in effect: " + listChanges(r.Lost)
	}
	if len(r.Added) > 0 {
		message += "; in effect only in the newer network: " + listChanges(r.Added)
	}
	return warn(shellcmd.Steps("Check that the policies in effect are the ones you want:", "  dnet policy ls", "Then end this report:", "  dnet repair"), "%s", message)
}

// addressHeldTwice returns the finding about an address that several containers hold. Self is this host's ID.
func addressHeldTwice(c agent.AddressConflict, self string, hostName func(node string) string) complaint {
	placed := func(p agent.PlacedContainer) string {
		if p.Node == self {
			return fmt.Sprintf("container %q on this host", diag.Plain(p.Name))
		}
		return fmt.Sprintf("container %q on host %q", diag.Plain(p.Name), diag.Plain(hostName(p.Node)))
	}
	holders := placed(c.Containers[0])
	var steps []string
	for _, other := range c.Containers[1:] {
		holders += ", and by " + placed(other)
		steps = append(steps, fmt.Sprintf("Restart %s, or disconnect it from the network and connect it again. It then gets another address.", placed(other)))
	}
	return wrong(shellcmd.Steps(steps...),
		"the address %s on network %q is held by %s, so traffic may reach the wrong one, and policies allow only what they allow for all of them",
		c.Address, c.Network.Name, holders)
}

// checkStandby reports the standby backup of a host whose cluster has one etcd member on another host.
func (x *examination) checkStandby() []complaint {
	if x.etcd == nil || x.etcd.Standby == nil {
		return nil
	}
	standby, kept := x.etcd.Standby, "this host has no standby backup"
	if !standby.Written.IsZero() {
		kept = "this host has a standby backup from " + standby.Written.Local().Format(time.DateTime)
	}
	switch {
	case x.quorumLost() && !standby.Written.IsZero():
		return []complaint{inform(shellcmd.Steps("Only if the etcd member's host is lost for good, run on this host:", "  dnet cluster recover"), "%s", kept)}
	case x.quorumLost() || standby.Err == nil:
		return []complaint{inform("", "%s", kept)}
	}
	return []complaint{warn("remove that cause; until then, a recovery on this host would roll back the later changes",
		"%s, and cannot update it: %s", kept, diag.Plain(standby.Err.Error()))}
}

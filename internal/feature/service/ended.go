package service

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/sys"
	"github.com/docker/libnetwork/internal/util/backoff"
)

// This file ends the connections to other hosts' containers that have ended without closing them, as in a power cut. It covers
// all cluster networks, with or without services.

const (
	// suspectPause is the time between two checks of the suspect addresses. Searching a container's sockets takes milliseconds,
	// so one search covers all containers that have ended in that time.
	suspectPause = 3 * time.Second
	// suspectChecks is how often an address is checked. A container that has the address is probed each time, because the path to
	// a host that has just booted may not work yet. Otherwise the sockets are aborted, but only in the last check, because a
	// host needs a moment to publish its running containers again after a restore of the cluster store.
	suspectChecks = 4
)

// suspect is the address of another host's container that may have ended.
type suspect struct {
	networkID, node string
	address         netip.Addr
}

func (s suspect) isInUse(v *cnm.View) bool {
	return len(slices.Collect(cnm.DirectoryOf(v, s.networkID).At(s.address))) > 0
}

// isUnpublished reports whether the container's record may be missing only because a restore has dropped it.
func (s suspect) isUnpublished(v *cnm.View) bool {
	remote := v.Elsewhere(s.networkID)
	return remote != nil && remote.Unpublished[s.node] && !s.isInUse(v)
}

// followEnded schedules a check of the connections to each container of another host that has left its network, or was
// replaced, or whose host answers again and may have rebooted. A host that is merely down causes no check, so that connections
// outlast a partition. Gossip forgets the containers of such a host, and is therefore ignored.
func (f *Feature) followEnded(v *cnm.View, p cnm.Pair[cnm.RemoteEndpoints]) {
	if !f.Watching || p.Was == nil || p.Is == nil {
		return
	}
	if n := v.Network(p.Is.NetworkID); n == nil || n.Dynamic {
		return
	}

	for _, d := range cnm.ChangedRemotes(p) {
		if d.Was != nil && (d.Is == nil || d.Is.Container != d.Was.Container || !slices.Equal(d.Is.Addresses, d.Was.Addresses)) {
			f.addSuspect(p.Is.NetworkID, d.Was)
		}
	}

	if !cnm.HostsChanged(p) {
		return
	}
	for r := range p.Is.Endpoints.Values() {
		if p.Was.Down[r.Node] && !p.Is.Down[r.Node] {
			f.addSuspect(p.Is.NetworkID, r)
		}
	}
}

// addSuspect schedules the checks of a container's addresses, and starts checkSuspects unless it runs.
func (f *Feature) addSuspect(networkID string, r *cnm.RemoteEndpoint) {
	f.mu.Lock()
	defer f.mu.Unlock()

	ctx := f.running
	if ctx == nil || r.Service || len(r.Names) == 0 {
		return
	}

	for _, address := range r.Addresses {
		if len(f.suspects) == 0 {
			f.group.Go(func() { f.checkSuspects(ctx) })
		}
		f.suspects[suspect{networkID, r.Node, address}] = suspectChecks
	}
}

// checkSuspects checks the connections of this host's containers to the suspect addresses, until no address is left.
func (f *Feature) checkSuspects(ctx context.Context) {
	for more := true; more && backoff.Sleep(ctx, suspectPause) == nil; {
		var due map[suspect]int
		v := f.Core.View()
		due, more = f.takeSuspects(v)

		for networkID, departed := range classifySuspects(v, due) {
			for _, id := range sandboxesIn(v, networkID) {
				f.endConnections(ctx, v.Sandbox(id), departed)
			}
		}
	}
}

// takeSuspects returns each suspect address with the number of its later checks, and reports whether there are any later ones.
// The checks of an unpublished container begin only when its host is back.
func (f *Feature) takeSuspects(v *cnm.View) (due map[suspect]int, more bool) {
	f.mu.Lock()
	defer f.mu.Unlock()

	due = make(map[suspect]int, len(f.suspects))
	for s := range f.suspects {
		if s.isUnpublished(v) {
			f.suspects[s] = suspectChecks
			continue
		}

		f.suspects[s]--
		due[s] = f.suspects[s]
		if due[s] == 0 {
			delete(f.suspects, s)
		}
	}
	return due, len(f.suspects) > 0
}

// classifySuspects decides what happens to the connections to each address, and groups the result by network ID.
func classifySuspects(v *cnm.View, due map[suspect]int) map[string]sys.Departed {
	byNetwork := make(map[string]sys.Departed)
	for s, laterChecks := range due {
		departed := byNetwork[s.networkID]
		switch {
		case s.isInUse(v):
			departed.Suspect = append(departed.Suspect, s.address)
		case laterChecks == 0:
			departed.Ended = append(departed.Ended, s.address)
		default:
			continue
		}
		byNetwork[s.networkID] = departed
	}
	return byNetwork
}

// endConnections applies the result of a check to a sandbox, which may be nil.
func (f *Feature) endConnections(ctx context.Context, sb *cnm.Sandbox, departed sys.Departed) {
	if sb == nil || sb.NamespacePath() == "" {
		return
	}

	departed.HasGuest = sb.Tap != nil
	err := f.Container.Forget(ctx, sb.NamespacePath(), departed)
	if err != nil && ctx.Err() == nil && !errors.Is(err, cnm.NotFound) && !f.Core.Ended(ctx, sb.ID) {
		f.Log.Warn("cannot end the connections to a container that has ended", "container", sb.ContainerID, "error", err)
	}
}

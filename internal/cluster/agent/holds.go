package agent

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
)

// SetHolds replaces a project's holds in a network, on all hosts. It fills in what the cluster knows of their endpoints.
func (a *Agent) SetHolds(ctx context.Context, networkID, project string, own cnm.Holds) error {
	return a.EditNames(ctx, networkID, func(draft *cnm.Network) error {
		all := slices.DeleteFunc(draft.Holds.InForce(time.Now()), func(h cnm.Hold) bool { return h.Project == project })

		for _, h := range own {
			h.Project = project
			if err := a.describeHeld(draft, &h); err != nil {
				return err
			}
			all = append(all, h)
		}

		draft.Holds = all
		return cnm.CheckHolds(all)
	})
}

// describeHeld copies the ID, the addresses and the services of an endpoint to its hold. A renewal takes them from the earlier
// hold, because the endpoint may be gone. If that hold is gone too, the hold covers only the successors.
func (a *Agent) describeHeld(n *cnm.Network, h *cnm.Hold) error {
	if i := slices.IndexFunc(n.Holds, func(earlier cnm.Hold) bool { return earlier.Endpoint == h.Endpoint }); i >= 0 {
		earlier := n.Holds[i]
		h.EndpointID, h.Addresses, h.MAC, h.Services = earlier.EndpointID, earlier.Addresses, earlier.MAC, earlier.Services
		return nil
	}

	v := a.core.View()
	for _, ep := range v.EndpointsOf(n.ID) {
		if ep.Name == h.Endpoint {
			h.EndpointID, h.MAC = ep.ID, ep.MAC
		}
	}
	for id, r := range cnm.RemotesOf(v, n.ID).All() {
		if r.Name == h.Endpoint {
			h.EndpointID, h.MAC = cmp.Or(h.EndpointID, id), cmp.Or(h.MAC, r.MAC)
		}
	}

	d := cnm.DirectoryOf(v, n.ID)
	container := d.Get(h.EndpointID)
	if container == nil {
		return nil
	}
	if container.Service {
		return cnm.E("", cnm.Invalid, fmt.Errorf("endpoint %q: is a service; name the endpoint of a container", h.Endpoint))
	}

	h.Addresses = container.Addresses
	for _, name := range container.AllNames() {
		if d.IsService(name) {
			h.Services = append(h.Services, d.Service(name).Names[0])
		}
	}
	return nil
}

// listHolds returns the holds of a network that are in force, and schedules another look for when the first of them expires.
// The caller holds a.learning.
func (a *Agent) listHolds(n *cnm.Network) cnm.Holds {
	holds := n.Holds.InForce(time.Now())
	if timer := a.holdTimers[n.ID]; timer != nil {
		timer.Stop()
		delete(a.holdTimers, n.ID)
	}
	if len(holds) == 0 {
		return nil
	}

	first := slices.MinFunc(holds, func(a, b cnm.Hold) int { return a.Until.Compare(b.Until) })
	if a.holdTimers == nil {
		a.holdTimers = make(map[string]*time.Timer)
	}
	a.holdTimers[n.ID] = time.AfterFunc(time.Until(first.Until), func() { a.Local.EndpointsChanged(n.ID) })

	return holds
}

func changesHolds(p cnm.Pair[cnm.Network]) bool {
	return p.Was != nil && p.Is != nil && !p.Was.Holds.Equal(p.Is.Holds)
}

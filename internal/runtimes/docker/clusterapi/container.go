package clusterapi

import (
	"cmp"
	"errors"
	"maps"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
)

// labelHost is added to each container's labels, since replicas on different hosts have the same name.
const labelHost = "dnet.host"

// A container's state and health, in Docker's words.
const (
	stateRunning = "running"
	statePaused  = "paused"
	stateStopped = "stopped"

	healthNone      = "none"
	healthStarting  = "starting"
	healthHealthy   = "healthy"
	healthUnhealthy = "unhealthy"
)

// container is a container as the API shows it. It is immutable.
type container struct {
	key
	listing *cnm.Listing
	labels  map[string]string
	// routing holds the labels that Traefik reads.
	routing       map[string]string
	state, health string
	// attachments has one endpoint for each network, sorted by the network's name.
	attachments []attachment
}

// networkName returns the network's name in the container's own runtime. The container's labels refer to the network by that name.
func (a attachment) networkName() string {
	return cmp.Or(a.Listing.Networks[a.network.ID], a.network.Name)
}

func (c *Catalog) distrusts(l *cnm.Listing) bool {
	return c.options.DistrustImages || l.FromImage.Distrusted
}

// flaw returns why a listing must not be shown, or nil.
func (c *Catalog) flaw(l *cnm.Listing) error {
	if c.distrusts(l) && len(l.Labels) > 0 && !l.FromImage.Known {
		return errors.New("its image could not be read, so distrustimagelabels cannot tell which labels are its own")
	}
	return l.Check()
}

// describe returns a container, or nil if it is not shown.
func (c *Catalog) describe(k key) *container {
	// A restarted container may still have endpoints from its previous run, so sort the latest run first.
	all := slices.SortedFunc(maps.Values(c.attached[k]), func(a, b attachment) int {
		return cmp.Or(b.Listing.Started.Compare(a.Listing.Started), cmp.Compare(a.networkName(), b.networkName()), cmp.Compare(a.ID, b.ID))
	})
	if len(all) == 0 {
		return nil
	}
	l := all[0].Listing
	all = slices.DeleteFunc(all, func(a attachment) bool { return !a.Listing.Started.Equal(l.Started) })
	if c.withdrawn(all) {
		return nil
	}
	out := &container{key: k, listing: l, labels: make(map[string]string), state: stateRunning, health: c.healthOf(l, all), attachments: all}
	if out.health == healthNone && c.awaited(all) {
		out.health = healthStarting
	}
	if l.Health == statePaused {
		out.state = statePaused
	}
	maps.Copy(out.labels, l.Labels)
	if c.distrusts(l) {
		for _, inherited := range l.FromImage.Keys {
			delete(out.labels, inherited)
		}
	}
	out.labels[labelHost], out.routing = c.hosts[k.host], routingOf(out.labels)
	return out
}

// healthOf combines the runtime's health check with the checks of the container's services. A failing container is shown as
// unhealthy, and not hidden: Traefik then skips it, but Prometheus still scrapes it. A backend whose check has only timed out
// does not fail while it is the last resort.
func (x *index) healthOf(l *cnm.Listing, all []attachment) string {
	out := healthNone
	switch {
	case l.Health == healthStarting || l.Health == healthUnhealthy:
		return l.Health
	case l.Checked && l.Health == statePaused:
		return healthUnhealthy
	case l.Checked:
		out = healthHealthy
	}
	for _, a := range all {
		for name, reason := range a.Withheld {
			isLastResort := reason == cnm.BackendSlow && x.chosen(a, name)
			if reason == cnm.BackendUnchecked {
				out = healthStarting
			} else if reason != cnm.BackendStopping && !isLastResort {
				return healthUnhealthy
			}
		}
	}
	return out
}

// sameTarget reports whether a reverse proxy such as Traefik would derive the same configuration from both versions of a container.
func (c *container) sameTarget(o *container) bool {
	sameAddresses := slices.EqualFunc(c.attachments, o.attachments, func(a, b attachment) bool {
		return a.networkName() == b.networkName() && slices.Equal(a.Addresses, b.Addresses)
	})
	return sameAddresses && c.listing.Started.Equal(o.listing.Started) && slices.Equal(c.listing.Exposed, o.listing.Exposed) && maps.Equal(c.labels, o.labels)
}

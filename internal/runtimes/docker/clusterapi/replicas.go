package clusterapi

import (
	"cmp"
	"maps"
	"strings"
)

// This file hides the replicas of a Compose service whose Traefik labels are out of date. Traefik merges the labels of all
// replicas, and drops a router that two of them define differently, so the site would be down during a rolling update.

// composeService identifies the replicas of one service. The zero value stands for a container that is no replica.
type composeService struct{ project, name string }

// serviceOf returns the Compose service of a container, which may be nil.
func serviceOf(c *container) composeService {
	if c == nil || c.labels["com.docker.compose.oneoff"] == "True" || c.labels["com.docker.compose.service"] == "" {
		return composeService{}
	}
	return composeService{c.labels["com.docker.compose.project"], c.labels["com.docker.compose.service"]}
}

// replicas holds the containers of each Compose service, including the hidden ones.
type replicas struct {
	of      map[composeService]map[key]*container
	service map[key]composeService
}

func newReplicas() replicas {
	return replicas{make(map[composeService]map[key]*container), make(map[key]composeService)}
}

// apply takes a map of changed containers, in which nil means removed. It adds the other replicas of their services to the map,
// and sets each replica that must be hidden to nil.
func (r replicas) apply(changed map[key]*container) {
	affected := make(map[composeService]bool)
	for k, c := range changed {
		if s, was := r.service[k]; was {
			affected[s] = true
			delete(r.of[s], k)
			delete(r.service, k)
		}
		if s := serviceOf(c); s != (composeService{}) {
			if r.of[s] == nil {
				r.of[s] = make(map[key]*container)
			}
			affected[s], r.of[s][k], r.service[k] = true, c, s
		}
	}
	for s := range affected {
		newest := newestHealthy(r.of[s])
		for k, c := range r.of[s] {
			if newest != nil && !maps.Equal(c.routing, newest.routing) {
				c = nil
			}
			changed[k] = c
		}
		if len(r.of[s]) == 0 {
			delete(r.of, s)
		}
	}
}

// newestHealthy returns the most recently created replica that is running and passes its health check, if it has one. It
// returns nil if there is none.
func newestHealthy(all map[key]*container) (newest *container) {
	for _, c := range all {
		if c.state != stateRunning || (c.health != healthNone && c.health != healthHealthy) {
			continue
		}
		if newest == nil || cmp.Or(c.listing.Created.Compare(newest.listing.Created), cmp.Compare(c.id, newest.id)) > 0 {
			newest = c
		}
	}
	return newest
}

// routingOf returns the labels that Traefik reads. Others, such as an image's version, may differ between replicas without harm.
func routingOf(labels map[string]string) map[string]string {
	out := maps.Clone(labels)
	maps.DeleteFunc(out, func(key, _ string) bool { return !strings.HasPrefix(strings.ToLower(key), "traefik.") })
	return out
}

package clusterapi

import (
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
)

// attachment is a container's endpoint on a cluster network.
type attachment struct {
	network *cnm.Network
	*cnm.Named
}

// service is a service's name in a network.
type service struct{ networkID, name string }

type rankCounts [cnm.RankReady + 1]int

// index groups the endpoints of all cluster networks by container, and ranks the backends among them.
type index struct {
	// directories holds the last version that was applied, by network ID.
	directories map[string]cnm.Directory
	// attached holds each container's endpoints, by endpoint ID.
	attached map[key]map[string]attachment
	// ranked counts each service's backends by rank. lesser holds its fallback backends by endpoint ID: they are not ready, but get
	// connections if no better backend is left.
	ranked map[service]rankCounts
	lesser map[service]map[string]key
	// stale holds the containers that may look different since the last call of advance.
	stale map[key]bool
}

func newIndex() index {
	return index{attached: map[key]map[string]attachment{}, ranked: map[service]rankCounts{}, lesser: map[service]map[string]key{}, stale: map[key]bool{}}
}

// restart makes the next call of advance examine every endpoint.
func (x *index) restart() {
	fresh := newIndex()
	for k := range x.attached {
		fresh.stale[k] = true
	}
	*x = fresh
}

// advance applies the changes of the networks' directories, and returns the containers that they affect.
func (x *index) advance(v *cnm.View, networks []*cnm.Network, admits func(*cnm.Named) bool) (stale map[key]bool) {
	earlier := x.directories
	x.directories = make(map[string]cnm.Directory, len(networks))
	for _, n := range networks {
		x.directories[n.ID] = cnm.DirectoryOf(v, n.ID)
		for p := range x.directories[n.ID].Since(earlier[n.ID]) {
			x.remove(p.Was)
			if p.Is != nil && admits(p.Is) {
				x.add(attachment{n, p.Is})
			}
		}
		delete(earlier, n.ID)
	}
	for _, deleted := range earlier {
		for p := range (cnm.Directory{}).Since(deleted) {
			x.remove(p.Was)
		}
	}
	stale, x.stale = x.stale, make(map[key]bool)
	return stale
}

func (x *index) add(a attachment) {
	x.remove(a.Named) // another host may use one endpoint ID in two networks
	k := key{a.Host, a.Listing.ID}
	put(x.attached, k, a.ID, a)
	x.rank(k, a, +1)
}

// remove takes an endpoint out of the index. It does nothing if the endpoint is nil, or is not in the index.
func (x *index) remove(one *cnm.Named) {
	if one == nil || one.Listing == nil {
		return
	}
	k := key{one.Host, one.Listing.ID}
	if a, added := x.attached[k][one.ID]; added {
		drop(x.attached, k, a.ID)
		x.rank(k, a, -1)
	}
}

// rank adds an endpoint to the backend counts of its services, or subtracts it.
func (x *index) rank(k key, a attachment, delta int) {
	x.stale[k] = true
	for _, name := range a.AllNames() {
		s := service{a.network.ID, name}
		rank, counts := cnm.RankByName(a.Named, name), x.ranked[s]
		if rank == cnm.Unranked {
			continue
		}
		counts[rank] += delta
		x.ranked[s] = counts
		if counts == (rankCounts{}) {
			delete(x.ranked, s)
		}
		if rank < cnm.RankReady && delta > 0 {
			put(x.lesser, s, a.ID, k)
		} else {
			drop(x.lesser, s, a.ID)
		}
		if counts[rank] == max(delta, 0) { // the first or the last of its rank
			for _, other := range x.lesser[s] {
				x.stale[other] = true
			}
		}
	}
}

// chosen reports whether an endpoint is among the highest-ranked backends of the named service, and so gets new connections.
func (x *index) chosen(a attachment, name string) bool {
	rank, counts := cnm.RankByName(a.Named, name), x.ranked[service{a.network.ID, name}]
	return rank != cnm.Unranked && slices.Max(append(counts[rank+1:], 0)) == 0
}

// awaited reports whether a container does not listen yet, while another backend of one of its services does.
func (x *index) awaited(all []attachment) bool {
	return slices.ContainsFunc(all, func(a attachment) bool {
		return slices.ContainsFunc(a.NotListening, func(name string) bool { return !x.chosen(a, name) })
	})
}

// withdrawn reports whether a container is disabled, or is stopping and no longer has the best rank in any of its services.
func (x *index) withdrawn(all []attachment) bool {
	var stopping, needed bool
	for _, a := range all {
		for name, reason := range a.Withheld {
			if reason == cnm.BackendDisabled || reason == cnm.BackendDraining || reason == cnm.BackendDrained {
				return true
			}
			stopping = stopping || a.Listing.Stopping
			needed = needed || x.chosen(a, name)
		}
	}
	return stopping && !needed
}

func put[K comparable, V any](sets map[K]map[string]V, k K, id string, value V) {
	if sets[k] == nil {
		sets[k] = make(map[string]V)
	}
	sets[k][id] = value
}

func drop[K comparable, V any](sets map[K]map[string]V, k K, id string) {
	delete(sets[k], id)
	if len(sets[k]) == 0 {
		delete(sets, k)
	}
}

package policy

import (
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"sync"

	"golang.org/x/sync/semaphore"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/undo"
)

// gates holds a read-write lock for each network: any number of containers can join and leave at once, but a policy
// change is exclusive. The zero value is ready to use.
type gates struct {
	mu sync.Mutex
	of map[string]*semaphore.Weighted // by the network's id
	// held has the locks that each commit holds. A commit is known by its undo stack.
	held sync.Map // of hold
	// leaving counts, by sandbox ID, the running commits that may take a sandbox away from its policies.
	leaving map[string]int
	// changing counts, for each address, the running commits that change one of its holders.
	changing map[location]int
}

// hold is a commit's lock on a network.
type hold struct {
	commit  *undo.Stack
	network string
}

// whole is the semaphore weight with which a policy change takes a network's lock exclusively. Other operations share
// the lock, with weight 1.
const whole = math.MaxInt64

// enter locks several networks. The map's keys are the network IDs, and a value is true if the network's policies are
// changing. enter takes an exclusive lock on those networks, and a shared lock on the others.
//
// A commit enters again if a later feature adds endpoints to it. It then skips the networks that it has locked, or it
// would wait for itself.
func (g *gates) enter(ctx context.Context, commit *undo.Stack, networks map[string]bool) (release func(), err error) {
	var taken []func()
	release = sync.OnceFunc(func() {
		for _, free := range taken {
			free()
		}
	})
	// Lock in ID order to avoid deadlocks.
	for _, id := range slices.Sorted(maps.Keys(networks)) {
		own := hold{commit, id}
		if g.holds(commit, id) {
			continue
		}
		weight := int64(1)
		if networks[id] {
			weight = whole
		}
		gate := g.get(id)
		if err := gate.Acquire(ctx, weight); err != nil {
			release()
			return nil, cnm.E("", cnm.Timeout, fmt.Errorf("the network's policies, or containers in it, are being changed: %w", err))
		}
		g.held.Store(own, true)
		taken = append(taken, func() {
			g.held.Delete(own)
			gate.Release(weight)
		})
	}
	return release, nil
}

// leave announces that sandboxes may leave their policies, until done is called. It returns all sandboxes for which that is
// announced.
func (g *gates) leave(sandboxes []string) (all map[string]bool, done func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.leaving == nil {
		g.leaving = make(map[string]int)
	}
	for _, id := range sandboxes {
		g.leaving[id]++
	}
	all = make(map[string]bool, len(g.leaving))
	for id := range g.leaving {
		all[id] = true
	}
	return all, func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		for _, id := range sandboxes {
			if g.leaving[id]--; g.leaving[id] == 0 {
				delete(g.leaving, id)
			}
		}
	}
}

// holds reports whether a commit has locked a network.
func (g *gates) holds(commit *undo.Stack, id string) bool {
	_, has := g.held.Load(hold{commit, id})
	return has
}

func (g *gates) get(id string) *semaphore.Weighted {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.of == nil {
		g.of = make(map[string]*semaphore.Weighted)
	}
	if g.of[id] == nil {
		g.of[id] = semaphore.NewWeighted(whole)
	}
	return g.of[id]
}

func (g *gates) forget(id string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	delete(g.of, id)
}

package engine_test

import (
	"context"
	"errors"
	"sync"
	"testing"

	"pgregory.net/rapid"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/datastore/memory"
	"github.com/docker/libnetwork/internal/kernel"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/netstate"
)

// limit is how much a process can still do before it is killed. The disk and the kernel work side by side, so
// each has a limit of its own.
type limit struct {
	mu             sync.Mutex
	steps, commits int
}

var errKilled = errors.New("the process was killed")

// take takes one from what is left.
func (l *limit) take(left *int) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if *left == 0 {
		return errKilled
	}
	*left--
	return nil
}

type limitedStore struct {
	cnm.Store
	*limit
}

func (s limitedStore) Update(ctx context.Context, fn func(cnm.Tx) error) error {
	if err := s.take(&s.commits); err != nil {
		return err
	}
	return s.Store.Update(ctx, fn)
}

type limitedHost struct {
	kernel.Host
	*limit
}

func (h limitedHost) Apply(ctx context.Context, changes netstate.Changes) error {
	for _, change := range changes {
		if err := h.take(&h.steps); err != nil {
			return err
		}
		if err := h.Host.Apply(ctx, netstate.Changes{change}); err != nil {
			return err
		}
	}
	return nil
}

func (h limitedHost) Namespaces() kernel.Namespaces {
	return limitedNamespaces{h.Host.Namespaces(), h.limit}
}

type limitedNamespaces struct {
	kernel.Namespaces
	*limit
}

func (n limitedNamespaces) Create(ctx context.Context, path string) error {
	if err := n.take(&n.steps); err != nil {
		return err
	}
	return n.Namespaces.Create(ctx, path)
}

func (n limitedNamespaces) Bind(ctx context.Context, path, source string) error {
	if err := n.take(&n.steps); err != nil {
		return err
	}
	return n.Namespaces.Bind(ctx, path, source)
}

func (n limitedNamespaces) Delete(ctx context.Context, path string) error {
	if err := n.take(&n.steps); err != nil {
		return err
	}
	return n.Namespaces.Delete(ctx, path)
}

// TestKilledAnywhere: wherever a process is killed, the next one leads the host to what the records say, and
// nothing of what was begun is left.
func TestKilledAnywhere(t *testing.T) {
	rapid.Check(t, func(r *rapid.T) {
		const plenty = 1 << 30
		w := &walk{T: r, host: machine{kerneltest.NewFake()}, store: records{memory.New()}, run: t.TempDir()}
		w.limit = &limit{steps: plenty, commits: plenty}
		w.open(nil)
		for range rapid.IntRange(0, 10).Draw(r, "steps before") {
			w.step(true)
		}
		w.limit.mu.Lock()
		w.limit.steps, w.limit.commits = rapid.IntRange(0, 30).Draw(r, "steps left"), rapid.IntRange(0, 2).Draw(r, "commits left")
		w.limit.mu.Unlock()
		w.killed = true
		w.step(true)
		w.Close()
		w.limit, w.killed = nil, false
		w.open(nil)
		w.isAsFromTheBeginning(nil)
	})
}

package kerneltest

import (
	"context"
	"fmt"
	"sync"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel"
	"github.com/docker/libnetwork/internal/netstate"
)

// FailingHost is a Host that counts steps, and fails one of them on demand. A step is
// each single change of an Apply, and each creation, binding and deletion of a
// namespace.
type FailingHost struct {
	kernel.Host

	mu     sync.Mutex // guards the fields below
	steps  int
	failAt int
}

// Failing wraps a host in a FailingHost.
func Failing(host kernel.Host) *FailingHost { return &FailingHost{Host: host} }

// FailAt arms one failure: the n-th step from now fails before it does anything. If n is zero, no step fails.
func (f *FailingHost) FailAt(n int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.steps, f.failAt = 0, n
}

// Steps returns the number of steps since FailAt.
func (f *FailingHost) Steps() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.steps
}

func (f *FailingHost) step() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.steps++; f.steps == f.failAt {
		return cnm.E("", cnm.Internal, fmt.Errorf("step %d: injected failure", f.steps))
	}
	return nil
}

// Apply implements kernel.Host. It applies the changes one at a time, each as a step.
func (f *FailingHost) Apply(ctx context.Context, changes netstate.Changes) error {
	for _, change := range changes {
		if err := f.step(); err != nil {
			return err
		}
		if err := f.Host.Apply(ctx, netstate.Changes{change}); err != nil {
			return err
		}
	}
	return nil
}

// Namespaces implements kernel.Host. Each Create, Bind and Delete of the result counts as a step that can fail.
func (f *FailingHost) Namespaces() kernel.Namespaces {
	return failingNamespaces{f.Host.Namespaces(), f}
}

type failingNamespaces struct {
	kernel.Namespaces
	f *FailingHost
}

func (n failingNamespaces) Create(ctx context.Context, path string) error {
	if err := n.f.step(); err != nil {
		return err
	}
	return n.Namespaces.Create(ctx, path)
}

func (n failingNamespaces) Bind(ctx context.Context, path, source string) error {
	if err := n.f.step(); err != nil {
		return err
	}
	return n.Namespaces.Bind(ctx, path, source)
}

func (n failingNamespaces) Delete(ctx context.Context, path string) error {
	if err := n.f.step(); err != nil {
		return err
	}
	return n.Namespaces.Delete(ctx, path)
}

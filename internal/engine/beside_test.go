package engine_test

import (
	"context"
	"testing"

	"github.com/docker/libnetwork/internal/datastore/memory"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// interrupted is a host on which something happens before its namespaces are listed.
type interrupted struct {
	*kerneltest.Fake
	before func()
}

type interruptedNamespaces struct {
	kernel.Namespaces
	before func()
}

func (i *interrupted) Namespaces() kernel.Namespaces {
	return interruptedNamespaces{i.Fake.Namespaces(), i.before}
}

func (i interruptedNamespaces) List(ctx context.Context, folder, prefix string) ([]string, error) {
	i.before()
	return i.Namespaces.List(ctx, folder, prefix)
}

// TestRepairSparesWhatWasMadeMeanwhile makes a container while repair looks for namespaces without a record.
func TestRepairSparesWhatWasMadeMeanwhile(t *testing.T) {
	host := &interrupted{Fake: kerneltest.NewFake(), before: func() {}}
	opened, err := engine.Open(t.Context(), engine.Config{Machine: host, ID: walkID, Store: memory.New(), ExecRoot: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	e := opened
	defer e.Close()
	var made *engine.Sandbox
	host.before = func() {
		if made, err = e.CreateSandbox(t.Context(), engine.Sandbox{ContainerID: "late"}); err != nil {
			t.Error(err)
		}
	}
	found, err := e.Repair(t.Context(), engine.RepairOptions{})
	if err != nil || len(found) > 0 {
		t.Errorf("repaired %v, %v; want nothing", found, err)
	}
	if alive, err := host.Fake.Namespaces().Alive(t.Context(), made.Namespace.Path); !alive || err != nil {
		t.Errorf("the namespace of the new container is there: %t, %v", alive, err)
	}
}

// TestRepairUnpinsWhatWasNotRecorded has a sandbox that awaits its namespace, and a process that was killed
// after it had pinned the namespace and before it had recorded that. The container runtime tries again.
func TestRepairUnpinsWhatWasNotRecorded(t *testing.T) {
	host := kerneltest.NewFake()
	opened, err := engine.Open(t.Context(), engine.Config{Machine: host, ID: walkID, Store: memory.New(), ExecRoot: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	e := opened
	defer e.Close()
	sb, err := e.CreateSandbox(t.Context(), engine.Sandbox{ContainerID: "late", Namespace: engine.Namespace{Kind: engine.Awaited}})
	if err != nil {
		t.Fatal(err)
	}
	const source = "/proc/1234/ns/net"
	for _, err := range []error{
		host.Namespaces().Create(t.Context(), source),
		host.Namespaces().Bind(t.Context(), sb.Namespace.Path, source),
	} {
		if err != nil {
			t.Fatal(err)
		}
	}
	if found, err := e.Repair(t.Context(), engine.RepairOptions{}); err != nil || len(found) != 1 {
		t.Errorf("repaired %v, %v; want the namespace", found, err)
	}
	if err := e.SetNamespace(t.Context(), sb, source); err != nil {
		t.Error(err)
	}
	if found, err := e.Repair(t.Context(), engine.RepairOptions{}); err != nil || len(found) > 0 {
		t.Errorf("repaired %v, %v; want nothing", found, err)
	}
}

package engine_test

import (
	"errors"
	"testing"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/datastore/memory"
	"github.com/docker/libnetwork/internal/datastore/storetest"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// TestAttachInOneCommit: each operation on a container waits for the disk once, and leaves nothing behind
// whichever step of it fails.
func TestAttachInOneCommit(t *testing.T) {
	ctx := t.Context()
	store := storetest.Counting(memory.New())
	host := kerneltest.Failing(kerneltest.NewFake())
	opened, err := engine.Open(ctx, engine.Config{Machine: host, ID: walkID, Store: store, ExecRoot: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	e := opened
	defer e.Close()
	n, err := e.CreateNetwork(ctx, engine.Network{Name: "web", Driver: "bridge", EnableIPv4: true})
	if err != nil {
		t.Fatal(err)
	}
	attach := func() (*engine.Sandbox, *engine.Endpoint, error) {
		return e.Attach(ctx, engine.Sandbox{ContainerID: "c1"}, engine.Endpoint{NetworkID: n.ID})
	}
	before := kerneltest.Snapshot(t, host, "")
	host.FailAt(0)
	refused, steps := 0, 0
	for step := 0; step <= steps; step++ {
		host.FailAt(step)
		sb, _, err := attach()
		steps = max(steps, host.Steps())
		host.FailAt(0)
		if err == nil { // a container goes without its DNS server
			if err := e.DeleteSandbox(ctx, sb); err != nil {
				t.Fatal(err)
			}
			continue
		}
		refused++
		if v := e.View(); len(v.Sandboxes())+len(v.Endpoints()) > 0 {
			t.Errorf("step %d failed, and there are records", step)
		}
		if after := kerneltest.Snapshot(t, host, ""); after != before {
			t.Fatalf("step %d failed, and the host has\n%s\nwant\n%s", step, after, before)
		}
	}
	if refused < 5 {
		t.Errorf("%d of %d failures were noticed", refused, steps)
	}

	commits := store.Updates()
	sb, ep, err := attach()
	if err != nil {
		t.Fatal(err)
	}
	if got := store.Updates() - commits; got != 1 || ep.Name != "c1" || ep.SandboxID != sb.ID || ep.Interface != "eth0" {
		t.Errorf("endpoint %+v in sandbox %s, by %d commits; want one", ep, sb.ID, got)
	}
	if _, _, err := attach(); !errors.Is(err, cnm.Exists) {
		t.Errorf("attached twice: %v", err)
	}
	if err := e.DeleteSandbox(ctx, sb); err != nil {
		t.Fatal(err)
	}
	if got := store.Updates() - commits; got != 2 {
		t.Errorf("%d commits for an attachment and its end, want 2", got)
	}
}

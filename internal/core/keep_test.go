package core

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/netstate"
)

// keeping is a core with a running queue and one sandbox.
type keeping struct {
	*Core
	fake    *kerneltest.Fake
	failing *kerneltest.FailingHost
	sandbox *cnm.Sandbox
}

func newKeeping(t *testing.T) keeping {
	k := keeping{fake: kerneltest.NewFake(), sandbox: &cnm.Sandbox{ID: "s", ContainerID: "web", Namespace: cnm.Namespace{Path: "/ns"}}}
	k.failing = kerneltest.Failing(k.fake)
	k.Core = New(k.failing, nil, slog.New(slog.DiscardHandler))
	if err := k.fake.Namespaces().Create(t.Context(), "/ns"); err != nil {
		t.Fatal(err)
	}
	k.Learn(&cnm.Change{Sandboxes: []cnm.Pair[cnm.Sandbox]{{Is: k.sandbox}}})
	t.Cleanup(k.Queue.Start(t.Context()))
	return k
}

func (k keeping) keep(ctx context.Context, table netstate.Table) error {
	return k.Keep(ctx, Scope{"test", "s"}, func(*cnm.View) (Kept, error) { return InSandbox(k.sandbox, table), nil })
}

func (k keeping) repair(t *testing.T, dryRun bool) string {
	t.Helper()
	r := &Repair{DryRun: dryRun}
	if err := k.RepairKept(t.Context(), r); err != nil {
		t.Fatal(err)
	}
	return fmt.Sprint(r.Differences)
}

func redirect(port uint16) netstate.Redirect {
	return netstate.Redirect{Address: netip.MustParseAddrPort("127.0.0.11:53"), UDP: port}
}

func TestKeepWritesDifferences(t *testing.T) {
	k := newKeeping(t)
	for i, step := range []struct {
		port   uint16
		fails  bool
		writes int
	}{{1, false, 1}, {1, false, 0}, {2, true, 1}, {1, false, 1}, {1, false, 0}} {
		k.failing.FailAt(0)
		if step.fails {
			k.failing.FailAt(1)
		}
		if err := k.keep(t.Context(), redirect(step.port)); (err != nil) != step.fails || k.failing.Steps() != step.writes {
			t.Errorf("step %d: %d writes, want %d: %v", i, k.failing.Steps(), step.writes, err)
		}
	}
}

func TestRepairKept(t *testing.T) {
	k := newKeeping(t)
	if err := k.keep(t.Context(), redirect(1)); err != nil {
		t.Fatal(err)
	}
	k.fake.FlushTables("/ns")
	if got := k.repair(t, true); !strings.Contains(got, `"web" [/ns: add the redirect`) || len(k.fake.Tables("/ns")) != 0 {
		t.Errorf("a dry run finds %s, and leaves %v", got, k.fake.Tables("/ns"))
	}
	k.repair(t, false)
	if got := k.fake.Tables("/ns"); !reflect.DeepEqual(got, []netstate.Table{redirect(1)}) || k.repair(t, true) != "[]" {
		t.Errorf("after a repair the namespace has %v", got)
	}
	k.fake.FlushTables("/ns")
	k.Learn(&cnm.Change{Sandboxes: []cnm.Pair[cnm.Sandbox]{{Was: k.sandbox}}})
	if got := k.repair(t, true); got != "[]" || len(k.kept.ids()) != 0 {
		t.Errorf("of a deleted sandbox a dry run finds %s", got)
	}
}

// A container that stalls its own nftables holds up no other scope.
func TestKeepStalled(t *testing.T) {
	k := newKeeping(t)
	stalled, done := make(chan struct{}), make(chan error)
	go func() {
		done <- k.Keep(t.Context(), Scope{"test", "s"}, func(*cnm.View) (Kept, error) { <-stalled; <-stalled; return Kept{}, errStopped })
	}()
	stalled <- struct{}{}
	if err := k.Keep(t.Context(), Scope{Kind: "test"}, func(*cnm.View) (Kept, error) { return OnHost(netstate.Ingress{}), nil }); err != nil {
		t.Error(err)
	}
	close(stalled)
	if !errors.Is(<-done, errStopped) {
		t.Error("the error of a description is lost")
	}
}

func TestPollPause(t *testing.T) {
	for _, c := range []struct {
		namespaces    int
		elapsed, want time.Duration
	}{
		{3, time.Millisecond, comparePause},
		{3, 10 * time.Second, comparePause},
		{500, 100 * time.Millisecond, 20 * time.Second},
		{1000, 10 * time.Second, lastPause},
	} {
		if got := pollPause(c.namespaces, c.elapsed); got != c.want {
			t.Errorf("%d namespaces in %s: the pause is %s, want %s", c.namespaces, c.elapsed, got, c.want)
		}
	}
}

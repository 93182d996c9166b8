package core_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/datastore/memory"
	"github.com/docker/libnetwork/internal/datastore/storetest"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/util/undo"
)

// feature gives each network a bridge, and writes down what it is asked.
type feature struct {
	name string
	said *[]string
	// broken is the name of a network whose parts cannot be told.
	broken string
	// refuse fails the first Reserve.
	refuse error
	wait   func()
}

func (f *feature) say(what string) { *f.said = append(*f.said, f.name+" "+what) }

func (f *feature) Reserve(_ context.Context, u *undo.Stack, _ *cnm.View, c *cnm.Change) error {
	if f.wait != nil {
		f.wait()
	}
	if f.refuse != nil {
		return f.refuse
	}
	f.say("reserves")
	u.Push("release", func(context.Context) error { f.say("releases"); return nil })
	return nil
}

func (f *feature) Parts(v *cnm.View, c *cnm.Change) ([]netstate.Part, error) {
	var out []netstate.Part
	for _, id := range c.NetworkIDs() {
		n := v.Network(id)
		switch {
		case n == nil || f.name != "first":
		case n.Name == f.broken:
			return nil, errors.New("its driver has forgotten it")
		default:
			out = append(out, netstate.Part{Owner: n.Owner(), Links: []netstate.Link{{Name: "br-" + n.Name, Kind: netstate.Bridge}}})
		}
	}
	return out, nil
}

func (f *feature) Follow(context.Context, *cnm.View, *cnm.Change) { f.say("follows") }

// made is a core with two features on a fake host, whose store and host fail as they are told to.
type made struct {
	*core.Core
	host          *kerneltest.Fake
	store         *storetest.FailingStore
	first, second *feature
	said          []string
}

func newCore(t *testing.T) *made {
	t.Helper()
	m := &made{host: kerneltest.NewFake(), store: storetest.Failing(memory.New())}
	m.first, m.second = &feature{name: "first", said: &m.said}, &feature{name: "second", said: &m.said}
	m.Core = core.New(m.host, m.store, slog.New(slog.DiscardHandler))
	m.Use(m.first, m.second)
	return m
}

func (m *made) create(t *testing.T, name string) error {
	return m.CreateNetwork(t.Context(), &cnm.Network{Schema: cnm.SchemaVersion, ID: name, Name: name}, false)
}

func (m *made) links(t *testing.T) string {
	t.Helper()
	parts, err := m.host.Observe(t.Context(), "")
	if err != nil {
		t.Fatal(err)
	}
	return kerneltest.Picture(parts)
}

// TestOrder: features see a change in their order, and let go and are undone in the other.
func TestOrder(t *testing.T) {
	m := newCore(t)
	if err := m.create(t, "web"); err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff([]string{"first reserves", "second reserves", "second follows", "first follows"}, m.said); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
	if !strings.Contains(m.links(t), "br-web") {
		t.Errorf("the host has\n%s", m.links(t))
	}
}

// TestTakenBack: whatever fails, there is neither a record nor a link, and the features have let go.
func TestTakenBack(t *testing.T) {
	for name, fail := range map[string]func(*made){
		"feature": func(m *made) { m.second.refuse = errors.New("was told to fail") },
		"parts":   func(m *made) { m.first.broken = "web" },
		"store":   func(m *made) { m.store.FailAt(1) },
	} {
		t.Run(name, func(t *testing.T) {
			m := newCore(t)
			before := m.links(t)
			fail(m)
			if err := m.create(t, "web"); err == nil {
				t.Fatal("it did not fail")
			}
			if len(m.View().Networks()) > 0 || len(keys(t, m.store)) > 0 || m.links(t) != before {
				t.Errorf("left are %d networks, keys %q, and\n%s", len(m.View().Networks()), keys(t, m.store), m.links(t))
			}
			if reserved, released := strings.Count(fmt.Sprint(m.said), "reserves"), strings.Count(fmt.Sprint(m.said), "releases"); reserved != released {
				t.Errorf("%q", m.said)
			}
		})
	}
}

// TestRepairGoesOn: one network that cannot be repaired does not keep the others from it.
func TestRepairGoesOn(t *testing.T) {
	m := newCore(t)
	for _, name := range []string{"a", "b", "c"} {
		if err := m.create(t, name); err != nil {
			t.Fatal(err)
		}
	}
	before := m.links(t)
	for _, name := range []string{"a", "c"} {
		m.host.Vanish("", "br-"+name)
	}
	m.first.broken = "b"
	if err := m.Repair(t.Context(), &core.Repair{}); err == nil || !strings.Contains(err.Error(), `network "b"`) {
		t.Errorf("the error is %v", err)
	}
	if after := m.links(t); strings.Count(after, "br-") != 3 {
		t.Errorf("before:\n%s\nafter the repair:\n%s", before, after)
	}
}

// TestTry gives up at once where another operation is under way, and a deadline ends the wait of others.
func TestTry(t *testing.T) {
	m := newCore(t)
	if err := errors.Join(m.create(t, "web"), m.create(t, "free")); err != nil {
		t.Fatal(err)
	}
	began, end := make(chan struct{}), make(chan struct{})
	m.first.wait = func() { m.first.wait = nil; began <- struct{}{}; <-end }
	deleted := make(chan error)
	go func() { deleted <- m.DeleteNetwork(context.Background(), "web", false) }()
	<-began
	if err := m.RepairSome(t.Context(), &core.Repair{Try: true}, m.View().Networks(), nil); !errors.Is(err, cnm.Conflict) {
		t.Errorf("a repair meanwhile: %v, want a conflict", err)
	}
	if _, busy, _ := m.RestoreOwner(t.Context(), ""); !slices.Equal(busy, []string{"network/web"}) {
		t.Errorf("a repair of all networks is to be retried for %q, want only the locked one", busy)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := m.DeleteNetwork(ctx, "web", false); !errors.Is(err, cnm.Timeout) {
		t.Errorf("a second deletion, whose caller has gone: %v, want a time-out", err)
	}
	close(end)
	if err := <-deleted; err != nil || len(m.View().Networks()) > 1 {
		t.Errorf("the first deletion: %v, and %d networks are left", err, len(m.View().Networks()))
	}
}

// halting is a host on which the next change is made, and fails when it is told to.
type halting struct {
	*kerneltest.Fake
	halt     bool
	made     chan struct{} // when the change is made
	observed chan struct{} // has room for one: when somebody has looked
}

func (h *halting) Apply(ctx context.Context, changes netstate.Changes) error {
	err := h.Fake.Apply(ctx, changes)
	if !h.halt {
		return err
	}
	h.halt = false
	select {
	case <-h.observed: // it was before the change
	default:
	}
	h.made <- struct{}{}
	<-h.observed
	return errors.New("was told to fail")
}

func (h *halting) Observe(ctx context.Context, namespaces ...string) ([]netstate.Part, error) {
	parts, err := h.Fake.Observe(ctx, namespaces...)
	select {
	case h.observed <- struct{}{}:
	default: // that is known
	}
	return parts, err
}

// TestSeenHalfDone: a repair may look at the machine while an operation is half done that fails then. It finds
// no difference: what was away is back.
func TestSeenHalfDone(t *testing.T) {
	m := newCore(t)
	host := &halting{Fake: m.host, made: make(chan struct{}), observed: make(chan struct{}, 1)}
	m.Core = core.New(host, m.store, slog.New(slog.DiscardHandler))
	m.Use(m.first, m.second)
	if err := m.create(t, "web"); err != nil {
		t.Fatal(err)
	}
	host.halt = true
	deleted := make(chan error)
	go func() { deleted <- m.DeleteNetwork(context.Background(), "web", false) }()
	<-host.made
	repaired := make(chan *core.Repair)
	go func() {
		var r core.Repair
		if err := m.Repair(context.Background(), &r); err != nil {
			t.Error(err)
		}
		repaired <- &r
	}()
	if err := <-deleted; err == nil {
		t.Error("the deletion did not fail")
	}
	if r := <-repaired; len(r.Differences) > 0 {
		t.Errorf("the repair found %v", r.Differences)
	}
}

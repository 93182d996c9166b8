package core_test

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/datastore/memory"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// load reads records as an earlier version, or an accident, has left them.
func load(t *testing.T, entries map[string]string) (*cnm.View, []*cnm.Message, cnm.Store, error) {
	t.Helper()
	store := memory.New()
	err := store.Update(t.Context(), func(tx cnm.Tx) error {
		for key, value := range entries {
			if err := tx.Put(key, []byte(value)); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	c := core.New(kerneltest.NewFake(), store, slog.New(slog.DiscardHandler))
	messages, err := c.Load(t.Context())
	return c.View(), messages, store, err
}

// keys are all of a store.
func keys(t *testing.T, store cnm.Store) (out []string) {
	t.Helper()
	err := store.View(context.Background(), func(tx cnm.Tx) error {
		entries, err := tx.List("")
		for _, entry := range entries {
			out = append(out, entry.Key)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// TestStoredExecChecks loads an exec health check that an earlier release took over from another host.
func TestStoredExecChecks(t *testing.T) {
	v, _, store, err := load(t, map[string]string{
		"network/g":       `{"schema":3,"id":"g","name":"app","scope":"global"}`,
		"network/l":       `{"schema":3,"id":"l","name":"lab","scope":"local"}`,
		"endpoint/forged": `{"schema":3,"id":"forged","networkID":"g","balanced":true,"healthCheck":"exec:/bin/true"}`,
		"endpoint/tcp":    `{"schema":3,"id":"tcp","networkID":"g","balanced":true,"healthCheck":"tcp:80"}`,
		"endpoint/local":  `{"schema":3,"id":"local","networkID":"l","balanced":true,"healthCheck":"exec:/bin/true"}`,
	})
	if err != nil {
		t.Fatal(err)
	}
	for id, want := range map[string]string{"forged": "", "tcp": "tcp:80", "local": "exec:/bin/true"} {
		if got := v.Endpoint(id).HealthCheck; got != want {
			t.Errorf("service %s has the check %q, want %q", id, got, want)
		}
	}
	err = store.View(t.Context(), func(tx cnm.Tx) error {
		entries, err := tx.List("endpoint/forged")
		if len(entries) != 1 || strings.Contains(string(entries[0].Value), "exec:") {
			t.Errorf("stored: %s", entries)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}

// TestOlderRecords reads what the schemas 1 and 2 said of namespaces, and of calls to plugins.
func TestOlderRecords(t *testing.T) {
	v, messages, store, err := load(t, map[string]string{
		"network/n":        `{"schema":2,"id":"n","name":"web","driver":"maker"}`,
		"endpoint/e":       `{"schema":1,"id":"e","name":"one","networkID":"n","sandboxID":"own"}`,
		"sandbox/own":      `{"schema":2,"id":"own","containerID":"a","key":"/run/own"}`,
		"sandbox/host":     `{"schema":2,"id":"host","containerID":"b","host":true}`,
		"sandbox/awaited":  `{"schema":1,"id":"awaited","containerID":"c","key":"/run/awaited","external":true}`,
		"sandbox/bound":    `{"schema":2,"id":"bound","containerID":"d","key":"/run/bound","external":true,"ready":true}`,
		"sandbox/given":    `{"schema":2,"id":"given","containerID":"e","key":"/run/given","foreign":true,"identity":"4:5","ready":true}`,
		"sandbox/handover": `{"schema":2,"id":"handover","containerID":"f","key":"/run/handover","handover":true}`,
		// A plugin knows of two networks and an endpoint, of which one network is left.
		"told/network/n":                              `{"schema":1,"network":{"id":"n","driver":"maker"}}`,
		"told/network/gone":                           `{"schema":1,"network":{"id":"gone","driver":"maker"},"ending":true}`,
		"told/endpoint/lost":                          `{"schema":1,"network":{"id":"n","driver":"maker"},"endpoint":{"id":"lost"},"joined":true}`,
		"told/address/manager/pool/192.0.2.2":         `{"schema":1,"network":{},"release":{"ipam":"manager","pool":"pool","address":"192.0.2.2"}}`,
		"damaged/sandbox/of an earlier start":         `{`,
		"a key that another version may have come to": `x`,
	})
	if err != nil {
		t.Fatal(err)
	}
	namespaces := make(map[string]cnm.Namespace)
	for _, sb := range v.Sandboxes() {
		namespaces[sb.ID] = sb.Namespace
	}
	want := map[string]cnm.Namespace{
		"own": {Path: "/run/own"}, "host": {Kind: cnm.HostNamespace}, "awaited": {Kind: cnm.Awaited, Path: "/run/awaited"},
		"bound": {Kind: cnm.Bound, Path: "/run/bound"}, "given": {Kind: cnm.Given, Path: "/run/given", Identity: "4:5"},
		"handover": {Kind: cnm.Handover, Path: "/run/handover"},
	}
	if diff := cmp.Diff(want, namespaces); diff != "" {
		t.Errorf("namespaces (-want +got):\n%s", diff)
	}
	if ep := v.Endpoint("e"); ep == nil || ep.SandboxID != "own" {
		t.Errorf("the endpoint is %+v", ep)
	}
	var told []string
	for _, m := range messages {
		told = append(told, m.Key())
	}
	slices.Sort(told)
	if diff := cmp.Diff([]string{"driver/maker/endpoint/lost", "driver/maker/network/gone", "ipam/manager/address/pool/192.0.2.2"}, told); diff != "" {
		t.Errorf("messages (-want +got):\n%s", diff)
	}
	for _, key := range keys(t, store) {
		if strings.HasPrefix(key, "told/") {
			t.Errorf("%q is still there", key)
		}
	}
}

// TestDamagedRecords: what cannot be read, or hangs on what is missing, is set aside; the rest is there.
func TestDamagedRecords(t *testing.T) {
	v, _, store, err := load(t, map[string]string{
		"network/n":       `{"schema":3,"id":"n","name":"web","driver":"bridge"}`,
		"network/broken":  `{"schema":3,"id":"bro`,
		"network/moved":   `{"schema":3,"id":"another","name":"moved","driver":"bridge"}`,
		"endpoint/e":      `{"schema":3,"id":"e","name":"one","networkID":"n","sandboxID":"broken"}`,
		"endpoint/orphan": `{"schema":3,"id":"orphan","name":"two","networkID":"broken"}`,
		"sandbox/broken":  `null`,
		"sandbox/s":       `{"schema":3,"id":"s","containerID":"a"}`,
		"outbox/x":        `{"schema":3}`,
	})
	if err != nil {
		t.Fatal(err)
	}
	if len(v.Networks()) != 1 || len(v.Endpoints()) != 1 || len(v.Sandboxes()) != 1 {
		t.Errorf("%d networks, %d endpoints, %d sandboxes, want one each", len(v.Networks()), len(v.Endpoints()), len(v.Sandboxes()))
	}
	if ep := v.Endpoint("e"); ep == nil || ep.SandboxID != "" {
		t.Errorf("the endpoint of a sandbox without a record is %+v, want it in none", ep)
	}
	want := []string{
		"damaged/endpoint/orphan", "damaged/network/broken", "damaged/network/moved", "damaged/outbox/x", "damaged/sandbox/broken",
		"endpoint/e", "losses", "network/n", "sandbox/s",
	}
	if diff := cmp.Diff(want, keys(t, store)); diff != "" {
		t.Errorf("keys (-want +got):\n%s", diff)
	}
}

// TestNewerRecords are read by no version that does not know them: it would undo what they say.
func TestNewerRecords(t *testing.T) {
	_, _, _, err := load(t, map[string]string{"network/n": `{"schema":99,"id":"n","name":"web"}`})
	if !errors.Is(err, cnm.Unsupported) || !strings.Contains(err.Error(), "use a newer version") {
		t.Errorf("error %v", err)
	}
}

// TestEgressRaisesTheVersion: earlier releases refuse the record, and do not take the policy for an ingress one.
func TestEgressRaisesTheVersion(t *testing.T) {
	store := memory.New()
	c := core.New(kerneltest.NewFake(), store, slog.New(slog.DiscardHandler))
	if err := c.CreateNetwork(t.Context(), &cnm.Network{ID: "n", Name: "web"}, false); err != nil {
		t.Fatal(err)
	}
	for _, want := range []int{cnm.EgressSchemaVersion, cnm.SchemaVersion} {
		p := cnm.Policy{Name: "p"}
		if want == cnm.EgressSchemaVersion {
			p.Egress = &cnm.Egress{}
		}
		editErr := c.EditPolicies(t.Context(), "n", func([]cnm.Policy) ([]cnm.Policy, error) { return []cnm.Policy{p}, nil })
		next := core.New(kerneltest.NewFake(), store, slog.New(slog.DiscardHandler))
		if _, err := next.Load(t.Context()); editErr != nil || err != nil || next.View().Network("n").Schema != want {
			t.Errorf("read %+v, errors %v and %v; want version %d", next.View().Network("n"), editErr, err, want)
		}
	}
}

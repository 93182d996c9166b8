package engine_test

import (
	"context"
	"encoding/json"
	"fmt"
	"testing"

	"pgregory.net/rapid"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/datastore/memory"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// A list's rules are spread over its container and those that it names. Each step must update all of them.
func TestAllowListWalks(t *testing.T) {
	destinations := rapid.SampledFrom([]string{"all", "all:80", "app=a", "app=b:80", "service:web", "network:two,app=a", "192.0.2.0/24", "example.org:90"})

	rapid.Check(t, func(r *rapid.T) {
		ctx := context.Background()
		w := &walk{T: r, host: machine{kerneltest.NewFake()}, store: records{memory.New()}, run: t.TempDir()}
		w.open(nil)
		defer w.Close()

		var networks []*engine.Network
		for name, subnet := range map[string]string{"one": "10.88.0.0/24", "two": "198.19.0.0/24"} {
			if _, err := w.EnsureNetwork(ctx, name, engine.WithSubnet(subnet)); err != nil {
				w.Fatal(err)
			}
		}
		networks = w.View().Networks()

		for range 16 {
			id := fmt.Sprint("c", rapid.IntRange(0, 3).Draw(r, "container"))
			n := rapid.SampledFrom(networks).Draw(r, "network")
			step := rapid.SampledFrom([]string{"list", "list", "move", "delete", "policy"}).Draw(r, "step")

			c, err := w.Container(id)
			switch {
			case err != nil:
				step, err = "add", nil
				addLabelled(w, id, networks)
			case step == "list":
				err = c.SetEgress(ctx, rapid.SliceOfNDistinct(destinations, 0, 3, rapid.ID).Draw(r, "allow")...)
			case step == "move":
				if c.Disconnect(ctx, n) != nil {
					err = c.Connect(ctx, n, engine.WithEndpointLabel("app", "a"))
				}
			case step == "delete":
				err = c.Delete(ctx)
			case w.DeletePolicy(ctx, n, id) != nil:
				w.allowed(w.CreatePolicy(ctx, n, drawPolicy(w, id)))
			}
			if err != nil {
				w.Fatalf("%s %s: %v", step, id, err)
			}

			if found, err := w.Repair(ctx, engine.RepairOptions{DryRun: true}); err != nil || len(found) > 0 {
				w.Fatalf("after %s %s, there is something to repair: %v, %v", step, id, found, err)
			}
		}
	})
}

// Release 0.11.0 refuses a store in which a sandbox has a version above 3.
func TestOnlyConfinedSandboxesStopADowngrade(t *testing.T) {
	store := memory.New()
	e := openFake(t, engine.Config{Store: store})

	for id, want := range map[string]int{"free": 3, "confined": 4} {
		c, err := e.AddContainer(t.Context(), id)
		if err == nil && id == "confined" {
			err = c.SetEgress(t.Context())
		}

		var stored struct{ Schema int }
		if err == nil {
			err = store.View(t.Context(), func(tx cnm.Tx) error {
				value, err := tx.Get("sandbox/" + c.Sandbox().ID)
				if err != nil {
					return err
				}
				return json.Unmarshal(value, &stored)
			})
		}
		if err != nil || stored.Schema != want {
			t.Errorf("%s is stored with version %d, want %d: %v", id, stored.Schema, want, err)
		}
	}
}

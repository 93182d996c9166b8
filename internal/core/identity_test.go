package core_test

import (
	"errors"
	"log/slog"
	"testing"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/datastore/memory"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

func TestLossesAreReportedUntilForgotten(t *testing.T) {
	const known, own = "0123456789abcdef", `{"schema":3,"id":"0123456789abcdef"}`
	log := slog.New(slog.DiscardHandler)
	for name, c := range map[string]struct {
		records map[string]string
		earlier core.Earlier
		keepsID bool
		losses  int
	}{
		"a first start":           {nil, core.Earlier{}, false, 0},
		"all is well":             {map[string]string{"controller": own}, core.Earlier{ID: known}, true, 0},
		"empty, on its own":       {nil, core.Earlier{Used: true}, false, 1},
		"empty, in a cluster":     {nil, core.Earlier{ID: known}, true, 1},
		"an ID that is cut":       {map[string]string{"controller": own[:20]}, core.Earlier{ID: known}, true, 1},
		"a flipped bit in the ID": {map[string]string{"controller": `{"schema":3,"id":"1123456789abcdef"}`}, core.Earlier{ID: known}, true, 1},
		"another ID":              {map[string]string{"controller": `{"schema":3,"id":"fedcba9876543210"}`}, core.Earlier{ID: known}, false, 0},
		"a damaged network":       {map[string]string{"controller": own, "network/n": "{"}, core.Earlier{}, true, 1},
	} {
		store := memory.New()
		err := store.Update(t.Context(), func(tx cnm.Tx) (err error) {
			for key, value := range c.records {
				err = errors.Join(err, tx.Put(key, []byte(value)))
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
		for start, want := range []int{c.losses, c.losses, 0} {
			id, err := core.Identity(t.Context(), store, c.earlier, log)
			loaded := core.New(kerneltest.NewFake(), store, log)
			_, loadErr := loaded.Load(t.Context())
			if err = errors.Join(err, loadErr); err != nil || (id == known) != c.keepsID || len(loaded.Losses()) != want {
				t.Errorf("%s, start %d: the ID is %s, with the losses %v: %v", name, start, id, loaded.Losses(), err)
			}
			if start == 1 {
				if err := loaded.ForgetLosses(t.Context()); err != nil {
					t.Fatal(err)
				}
			}
		}
	}
}

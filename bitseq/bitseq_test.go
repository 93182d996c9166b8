package bitseq_test

import (
	"encoding/json"
	"errors"
	"math"
	"sync"
	"testing"

	"pgregory.net/rapid"

	"github.com/docker/libnetwork/bitseq"
	"github.com/docker/libnetwork/datastore"
	"github.com/docker/libnetwork/types"
)

func handle(t interface{ Fatal(...any) }, store datastore.DataStore, bits uint64) *bitseq.Handle {
	h, err := bitseq.NewHandle("test", store, "x", bits)
	if err != nil {
		t.Fatal(err)
	}
	return h
}

func memory(t *testing.T) datastore.DataStore {
	t.Helper()
	store, err := datastore.NewDataStore(datastore.LocalScope, &datastore.ScopeCfg{Client: datastore.ScopeClientCfg{Provider: datastore.ProviderMemory}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(store.Close)
	return store
}

// TestModel compares a handle with a map, over any operations.
func TestModel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		const bits = 40
		h, model, next := handle(t, nil, bits), map[uint64]bool{}, uint64(0)
		lowest := func(first, last uint64) (uint64, bool) {
			for ; first <= last; first++ {
				if !model[first] {
					return first, true
				}
			}
			return 0, false
		}
		t.Repeat(map[string]func(*rapid.T){
			"set": func(t *rapid.T) {
				n := rapid.Uint64Range(0, bits+1).Draw(t, "n")
				if got, want := h.Set(n) == nil, n < bits && !model[n]; got != want {
					t.Fatalf("set %d: %t", n, got)
				}
				model[n] = n < bits
			},
			"unset": func(t *rapid.T) {
				n := rapid.Uint64Range(0, bits+1).Draw(t, "n")
				if got := h.Unset(n) == nil; got != (n < bits) {
					t.Fatalf("unset %d: %t", n, got)
				}
				model[n] = false
			},
			"any": func(t *rapid.T) {
				first, serial := rapid.Uint64Range(0, bits-1).Draw(t, "first"), rapid.Bool().Draw(t, "serial")
				last := rapid.Uint64Range(first, bits-1).Draw(t, "last")
				want, ok := uint64(0), false
				if serial && next > first && next <= last {
					want, ok = lowest(next, last)
				}
				if !ok {
					want, ok = lowest(first, last)
				}
				got, err := h.SetAnyInRange(first, last, serial)
				if got != want || ok != (err == nil) || (!ok && !errors.Is(err, bitseq.ErrNoBitAvailable)) {
					t.Fatalf("from %d to %d: got %d, %v, want %d, %t", first, last, got, err, want, ok)
				}
				if ok {
					model[got] = true
					if serial {
						next = got + 1
					}
				}
			},
			"": func(t *rapid.T) {
				count := uint64(0)
				for n := range uint64(bits) {
					if h.IsSet(n) != model[n] {
						t.Fatalf("%d: want %t: %s", n, model[n], h)
					}
					if model[n] {
						count++
					}
				}
				if err := h.CheckConsistency(); err != nil || h.Unselected() != bits-count || h.Bits() != bits {
					t.Fatalf("%s: %v", h, err)
				}
				text, err := h.ToByteArray()
				again := handle(t, nil, 1)
				if err := errors.Join(err, again.FromByteArray(text)); err != nil || again.String() != h.String() {
					t.Fatalf("%s comes back as %s, %v", h, again, err)
				}
			},
		})
	})
}

func TestLargest(t *testing.T) {
	h := handle(t, nil, math.MaxUint64)
	for _, n := range []uint64{math.MaxUint64 - 1, math.MaxUint64 - 2, 0} {
		if err := h.Set(n); err != nil || !h.IsSet(n) {
			t.Errorf("%d: %v", n, err)
		}
	}
	if n, err := h.SetAnyInRange(math.MaxUint64-2, math.MaxUint64-1, false); !errors.Is(err, bitseq.ErrNoBitAvailable) {
		t.Errorf("got %d, %v", n, err)
	}
	if n, err := handle(t, nil, 0).SetAny(true); !errors.Is(err, bitseq.ErrNoBitAvailable) {
		t.Errorf("of none: got %d, %v", n, err)
	}
}

func TestDamagedAccount(t *testing.T) {
	h := handle(t, nil, 10)
	if err := h.Set(3); err != nil {
		t.Fatal(err)
	}
	before := h.String()
	for _, text := range []string{
		`{"bits":5,"set":[{"First":3,"Last":2}]}`, `{"bits":5,"set":[{"First":0,"Last":5}]}`, `{"bits":5,"next":6}`,
		`{"bits":9,"set":[{"First":0,"Last":2},{"First":2,"Last":3}]}`, `{"bits":9,"set":[{"First":0,"Last":2},{"First":3,"Last":3}]}`, `[]`, `x`, ``,
	} {
		if err := h.SetValue([]byte(text)); err == nil || h.String() != before {
			t.Errorf("%s: error %v, then %s", text, err, h)
		}
	}
}

// TestStore has several handles of one account, each of which must see what the others have given out.
func TestStore(t *testing.T) {
	store := memory(t)
	var mu sync.Mutex
	var group sync.WaitGroup
	seen := map[uint64]bool{}
	for range 4 {
		h := handle(t, store, 200)
		group.Go(func() {
			for range 50 {
				n, err := h.SetAny(false)
				mu.Lock()
				if err != nil || seen[n] {
					t.Errorf("got %d again, or error %v", n, err)
				}
				seen[n] = true
				mu.Unlock()
			}
		})
	}
	group.Wait()
	h := handle(t, store, 7) // the account knows how many there are
	if h.Bits() != 200 || h.Unselected() != 0 {
		t.Errorf("opened again: %s", h)
	}
	list, err := store.List(datastore.Key(h.KeyPrefix()...), h)
	if err != nil || len(list) != 1 || string(list[0].Value()) != string(h.Value()) {
		t.Errorf("the list is %v, error %v", list, err)
	}
	if err := errors.Join(h.Destroy(), h.Destroy()); err != nil {
		t.Error(err)
	}
	if err := store.GetObject(datastore.Key(h.Key()...), h); !errors.Is(err, datastore.ErrKeyNotFound) {
		t.Errorf("destroyed, but %v", err)
	}
}

func TestCopy(t *testing.T) {
	h, to := handle(t, nil, 10), handle(t, nil, 1)
	if err := errors.Join(h.Set(3), h.CopyTo(to), h.CopyTo(h), h.Set(4)); err != nil || !to.IsSet(3) || to.IsSet(4) || to.Bits() != 10 {
		t.Errorf("%s: error %v", to, err)
	}
	if _, ok := h.CopyTo(nil).(types.BadRequestError); !ok {
		t.Error("copied to nothing")
	}
	if text, err := json.Marshal(h); err != nil || string(text) != `{"bits":10,"set":[{"First":3,"Last":4}],"next":0}` {
		t.Errorf("%s, %v", text, err)
	}
}

package store_test

import (
	"context"
	"encoding/json"
	"errors"
	"iter"
	"slices"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cluster/store"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/datastore/memory"
	"github.com/docker/libnetwork/internal/util/faketime"
)

// TestRemoveHostCanBeRepeated: a host whose addresses could not be freed stays in the list.
func TestRemoveHostCanBeRepeated(t *testing.T) {
	records := memory.New()
	err := records.Update(t.Context(), func(tx cnm.Tx) error { return tx.Put("global/host/gone", []byte(`{"schema":3,"id":"gone"}`)) })
	if err != nil {
		t.Fatal(err)
	}
	table := store.NewBare(records, nil, "here")
	refused := errors.New("refused")
	for _, want := range []error{refused, nil} {
		free := func(_ context.Context, id string) error {
			if id != "gone" {
				t.Errorf("host %q is freed", id)
			}
			return want
		}
		err := errors.Join(table.Revoke(t.Context(), cluster.Host{ID: "gone"}, false), table.ForgetHost(t.Context(), "gone", free))
		hosts, listErr := table.Hosts(t.Context())
		if !errors.Is(err, want) || listErr != nil || (len(hosts) == 0) != (want == nil) {
			t.Errorf("error %v, want %v; the hosts are %v, %v", err, want, hosts, listErr)
		}
	}
}

// listened is a store whose changes of hosts the test makes.
type listened struct {
	*memory.Store
	changes chan []cnm.StoreChange
}

// Watch implements cnm.Watcher.
func (l listened) Watch(ctx context.Context, prefix string) iter.Seq2[[]cnm.StoreChange, error] {
	return func(yield func([]cnm.StoreChange, error) bool) {
		changes := l.changes
		if prefix != "global/host/" {
			changes = nil
		}
		for goOn := yield(nil, nil); goOn; {
			select {
			case <-ctx.Done():
				return
			case change := <-changes:
				goOn = yield(change, nil)
			}
		}
	}
}

// Whether a host is alive is told by this host's clock: the other one's may be an hour slow, or fast.
func TestClocksOfHostsApart(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		records := listened{memory.New(), make(chan []cnm.StoreChange)}
		table := store.NewBare(records, nil, "here")
		report := func(id string, clock time.Duration) cnm.StoreChange {
			value, err := json.Marshal(&cluster.Host{Schema: cnm.SchemaVersion, ID: id, Seen: time.Now().Add(clock)})
			if err == nil {
				err = records.Update(t.Context(), func(tx cnm.Tx) error { return tx.Put("global/host/"+id, value) })
			}
			if err != nil {
				t.Fatal(err)
			}
			return cnm.StoreChange{Key: "global/host/" + id, Value: value}
		}
		remove := func(id string) error {
			hosts, err := table.Hosts(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			i := slices.IndexFunc(hosts, func(h cluster.Host) bool { return h.ID == id })
			return table.Revoke(t.Context(), hosts[i], false)
		}
		report("silent", time.Hour)
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan struct{})
		go func() { defer close(done); table.Run(ctx) }()
		defer func() { cancel(); <-done }()
		faketime.Wait()
		time.Sleep(2 * time.Minute)
		records.changes <- []cnm.StoreChange{report("slow", -time.Hour)}
		faketime.Wait()
		if err := remove("slow"); !errors.Is(err, cnm.Forbidden) {
			t.Errorf("a host that has just reported is removed without force: %v", err)
		}
		if err := remove("silent"); err != nil {
			t.Errorf("a host that was silent for minutes: %v", err)
		}
	})
}

package etcd_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/datastore/etcd"
	"github.com/docker/libnetwork/test/storeserver"
)

// optimistic makes every update an optimistic one.
type optimistic struct{ *etcd.Store }

func (s optimistic) Update(ctx context.Context, fn func(cnm.Tx) error) error {
	return s.Store.Update(cnm.Optimistic(ctx), fn)
}

// Each client reads both counters and writes only its own, so a commit on a stale value of either would lose a step.
func TestOptimisticUpdatesAreSerializable(t *testing.T) {
	t.Parallel()
	const steps = 25
	address, keys := storeserver.Etcd(t, nil).Address, []string{"a", "b"}
	highest := func(tx cnm.Tx) (n int) {
		for _, key := range keys {
			value, _ := tx.Get(key)
			n = max(n, len(value))
		}
		return n
	}
	var clients sync.WaitGroup
	for _, key := range keys {
		s := optimistic{open(t, address, etcd.Options{})}
		clients.Go(func() {
			for range steps {
				if err := s.Update(t.Context(), func(tx cnm.Tx) error { return tx.Put(key, make([]byte, highest(tx)+1)) }); err != nil {
					t.Error(err)
				}
			}
		})
	}
	clients.Wait()
	update(t, open(t, address, etcd.Options{}), func(tx cnm.Tx) error {
		if got := highest(tx); got != len(keys)*steps {
			t.Errorf("got %d steps, want %d", got, len(keys)*steps)
		}
		return nil
	})
}

// requests returns how many reads and transactions a server has received.
func requests(t *testing.T, address string) (total int) {
	t.Helper()
	response, err := http.Get("http://" + address + "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	text, err := io.ReadAll(response.Body)
	if err = errors.Join(err, response.Body.Close()); err != nil {
		t.Fatal(err)
	}
	for _, match := range regexp.MustCompile(`(?m)^grpc_server_started_total\{grpc_method="(?:Range|Txn)".* (\d+)$`).FindAllSubmatch(text, -1) {
		count, _ := strconv.Atoi(string(match[1]))
		total += count
	}
	return total
}

func TestRequestsOfOptimisticUpdates(t *testing.T) {
	t.Parallel()
	address := storeserver.Etcd(t, nil).Address
	own, other := optimistic{open(t, address, etcd.Options{})}, open(t, address, etcd.Options{})
	update(t, own, func(tx cnm.Tx) error { return tx.Put("a", []byte("1")) })
	for _, step := range []struct {
		what string
		// other is what another client does first: "KEY=VALUE" or "-KEY".
		other, want string
		requests    int
	}{
		{"one key cached and one missing", "", "1|", 1},
		{"a stale value", "a=2", "2|", 2},
		{"a key that has appeared", "b=3", "2|3", 2},
		{"both cached", "", "2|3", 1},
		{"an empty value", "b=", "2|", 2},
		{"an empty value that was deleted", "-b", "2|", 2},
		{"a deletion that makes the update fail", "-a", "", 1},
		{"a failure that the cache predicts", "", "", 1},
		{"a failure that only the cache predicts", "a=4", "4|", 3},
	} {
		update(t, other, func(tx cnm.Tx) error {
			err := tx.Delete("joined")
			if key, value, puts := strings.Cut(step.other, "="); puts {
				return errors.Join(err, tx.Put(key, []byte(value)))
			} else if key != "" {
				return errors.Join(err, tx.Delete(key[1:]))
			}
			return err
		})
		before := requests(t, address)
		err := own.Update(t.Context(), func(tx cnm.Tx) error {
			a, err := tx.Get("a")
			if err != nil {
				return err
			}
			b, _ := tx.Get("b")
			return tx.Put("joined", []byte(string(a)+"|"+string(b)))
		})
		if got := requests(t, address) - before; got != step.requests || errors.Is(err, cnm.NotFound) != (step.want == "") {
			t.Errorf("%s: got %d requests and the error %v, want %d", step.what, got, err, step.requests)
		}
		update(t, other, func(tx cnm.Tx) error {
			if got, _ := tx.Get("joined"); string(got) != step.want {
				t.Errorf("%s: the store has %q, want %q", step.what, got, step.want)
			}
			return nil
		})
	}
}

package members_test

import (
	"errors"
	"strconv"
	"strings"
	"testing"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/docker/libnetwork/internal/cluster/membership/members"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/storeserver"
)

func TestMain(m *testing.M) { kerneltest.Main(m) }

func TestSpaceIsReclaimed(t *testing.T) {
	const quota, records = 4 << 20, 32
	t.Setenv("ETCD_QUOTA_BACKEND_BYTES", strconv.Itoa(quota))
	t.Setenv("ETCD_BACKEND_BATCH_LIMIT", "1") // so that the size is up to date after each write
	address := storeserver.Etcd(t, nil).Address
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{address}, Logger: zap.NewNop()})
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close() //nolint:errcheck // the server ends, too
	space, value := &members.Space{Client: client, Endpoint: address, Quota: quota}, strings.Repeat("v", quota/records)
	full := func(key string) bool {
		t.Helper()
		_, err := client.Put(t.Context(), key, value)
		if err != nil && !errors.Is(err, rpctypes.ErrNoSpace) {
			t.Fatal(err)
		}
		return err != nil
	}
	for i := range 2 * records {
		if _, err := space.Check(t.Context()); err != nil || full("history") {
			t.Fatalf("write %d is refused, or the check before it fails: %v", i, err)
		}
	}

	for i := 0; !full("history"); i++ {
		if i > 2*records {
			t.Fatal("the quota is not in force")
		}
	}
	if cleared, err := space.Check(t.Context()); err != nil || !cleared || full("after") {
		t.Fatalf("writes are refused after the alarm: %t, %v", cleared, err)
	}
	if kept, err := client.Get(t.Context(), "history"); err != nil || len(kept.Kvs) != 1 || string(kept.Kvs[0].Value) != value {
		t.Errorf("the record did not survive: %v", err)
	}

	// Compaction cannot drop live records, so the alarm stays in the end.
	for i := range 2 * records {
		if !full(strconv.Itoa(i)) {
			continue
		}
		if cleared, err := space.Check(t.Context()); !cleared && err != nil && strings.Contains(err.Error(), "in use after compaction") {
			return
		}
	}
	t.Error("a store that is full of live records is not reported")
}

package main

import (
	"bytes"
	"errors"
	"net/url"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/embed"
	"go.etcd.io/etcd/server/v3/etcdserver"
	etcderrors "go.etcd.io/etcd/server/v3/etcdserver/errors"
	"go.uber.org/zap"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

const testQuota = 4 << 20

// startMember starts etcd with a small quota, on Unix sockets.
func startMember(t *testing.T) *etcdserver.EtcdServer {
	t.Helper()
	t.Chdir(t.TempDir())
	c := embed.NewConfig()
	clients, peers := []url.URL{{Scheme: "unix", Host: "clients:1"}}, []url.URL{{Scheme: "unix", Host: "peers:2"}}
	c.ListenClientUrls, c.AdvertiseClientUrls, c.ListenPeerUrls, c.AdvertisePeerUrls = clients, clients, peers, peers
	c.InitialCluster, c.QuotaBackendBytes, c.UnsafeNoFsync = c.InitialClusterFromName(c.Name), testQuota, true
	c.ZapLoggerBuilder, c.Dir = embed.NewZapLoggerBuilder(zap.NewNop()), "data"
	member, err := embed.StartEtcd(c)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(member.Close)
	<-member.Server.ReadyNotify()
	return member.Server
}

func TestSpaceIsReclaimed(t *testing.T) {
	member := startMember(t)
	s, value := &space{member: member, quota: testQuota}, bytes.Repeat([]byte{'v'}, testQuota/32)
	put := func(key string) error {
		_, err := member.Put(t.Context(), &pb.PutRequest{Key: []byte(key), Value: value})
		member.KV().Commit()
		return err
	}
	check := func() {
		t.Helper()
		if err := s.check(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	fill := func(key func() string) {
		t.Helper()
		for range kerneltest.Poll(kerneltest.Limit) {
			if err := put(key()); err != nil && !errors.Is(err, etcderrors.ErrNoSpace) {
				t.Fatal(err)
			}
			if len(member.Alarms()) > 0 {
				return
			}
		}
		t.Fatal("no alarm is raised")
	}
	for i := range 64 { // twice the quota
		if err := put("history"); err != nil {
			t.Fatalf("write %d: %v", i, err)
		}
		check()
	}

	fill(func() string { return "history" })
	check()
	if err := put("after"); err != nil || member.Backend().Size() > testQuota/2 {
		t.Fatalf("after the alarm: %v, with %d bytes", err, member.Backend().Size())
	}
	if kept, err := member.Range(t.Context(), &pb.RangeRequest{Key: []byte("history")}); err != nil || len(kept.Kvs) != 1 || !bytes.Equal(kept.Kvs[0].Value, value) {
		t.Errorf("the record did not survive: %v", err)
	}

	// Each round adds a record that compaction cannot drop.
	key := ""
	for range testQuota / len(value) {
		fill(func() string { key += "k"; return key })
		if err := s.check(t.Context()); err != nil {
			break
		}
	}
	if len(member.Alarms()) == 0 {
		t.Error("the alarm of a store that is full of live records was cleared")
	}
}

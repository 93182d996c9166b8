package rig

import (
	"context"
	"crypto/tls"
	"net/netip"
	"slices"
	"strings"
	"sync"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/docker/libnetwork/internal/cluster/membership"
	"github.com/docker/libnetwork/internal/cluster/membership/lineage"
	"github.com/docker/libnetwork/internal/cluster/membership/members"
)

// The rig's members share one Store, so their data cannot fork, and they keep no history.

// Dump implements manager.Etcd. It returns the shared Store's records, whichever data directory is asked for.
func (h hostEtcd) Dump(context.Context, membership.Data) (*lineage.Dump, error) {
	dump := new(lineage.Dump)
	for _, entry := range h.host.cluster.Store.List("") {
		dump.Entries = append(dump.Entries, lineage.Entry{Key: entry.Key, Value: entry.Value})
	}
	return dump, nil
}

// Range returns the Store's records below a prefix. It never returns a history.
func (s *memberServer) Range(_ context.Context, in *pb.RangeRequest) (*pb.RangeResponse, error) {
	out := &pb.RangeResponse{Header: s.header()}
	if prefix, is := strings.CutPrefix(string(in.Key), members.Root); is && len(in.RangeEnd) > 0 {
		for _, entry := range s.etcd.store.List(prefix) {
			out.Kvs = append(out.Kvs, &mvccpb.KeyValue{Key: []byte(members.Root + entry.Key), Value: entry.Value})
		}
	}
	return out, s.propose(func(*etcd) error { return nil })
}

// serveReports answers report requests at a member's peer port until stop is called. A report says whether the host has the
// CA key.
func (h hostEtcd) serveReports(dir membership.Directory, at netip.Addr, configuration *tls.Config) (stop func(), err error) {
	l, err := stack(h).Listen("tcp", netip.AddrPortFrom(at, membership.PeerPort).String())
	if err != nil {
		return nil, err
	}
	var serving sync.WaitGroup
	serving.Go(func() {
		for plain, err := l.Accept(); err == nil; plain, err = l.Accept() {
			serving.Go(func() {
				defer plain.Close() //nolint:errcheck // it never fails
				members.Answer(tls.Server(plain, members.OfferReports(configuration)), func(lineage.Question) *lineage.Report {
					_, err := dir.Authority()
					return &lineage.Report{CAKey: err == nil}
				})
			})
		}
	})
	return func() {
		_ = l.Close() // it never fails
		serving.Wait()
	}, nil
}

// Votes reports whether the host has a voting etcd member, whether or not it knows that yet.
func (h *Host) Votes() bool {
	e := h.cluster.etcd
	e.mu.Lock()
	defer e.mu.Unlock()
	return slices.ContainsFunc(e.members, func(m *pb.Member) bool { return m.PeerURLs[0] == peerURLOf(h.Address()) && !m.IsLearner })
}

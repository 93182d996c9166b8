package rig

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"github.com/docker/libnetwork/internal/cluster/membership"
	"github.com/docker/libnetwork/internal/cnm"
)

// etcd is the member list of the built-in etcd. It has no Raft: the cluster's Store answers while most voters run, and the first
// of those is the leader. It enforces no roles.
type etcd struct {
	store *Store

	mu      sync.Mutex // guards what follows
	members []*pb.Member
	running map[uint64]bool
	// hanging has the peer URLs of the members whose disks hang. They count as running, and complete no request.
	hanging map[string]bool
	lastID  uint64
	// alarms are what each member lists as its errors.
	alarms []string
}

// leader returns the ID of the leader; 0 without quorum. The caller holds mu.
func (e *etcd) leader() uint64 {
	return e.firstOfMost(func(m *pb.Member) bool { return e.running[m.ID] && !e.hanging[m.PeerURLs[0]] })
}

// firstOfMost returns the ID of the first voter that is up; 0 unless most are.
func (e *etcd) firstOfMost(isUp func(*pb.Member) bool) uint64 {
	voters := slices.DeleteFunc(slices.Clone(e.members), func(m *pb.Member) bool { return m.IsLearner })
	up := slices.DeleteFunc(slices.Clone(voters), func(m *pb.Member) bool { return !isUp(m) })
	if 2*len(up) <= len(voters) {
		return 0
	}
	return up[0].ID
}

// edit changes the members under the lock, and updates the store's quorum.
func (e *etcd) edit(change func()) {
	e.mu.Lock()
	defer e.mu.Unlock()
	change()
	e.store.SetQuorum(e.leader() != 0)
}

func (e *etcd) add(peerURL string, learner bool) *pb.Member {
	e.lastID++
	m := &pb.Member{ID: e.lastID, PeerURLs: []string{peerURL}, IsLearner: learner}
	e.members = append(e.members, m)
	return m
}

func (e *etcd) find(id uint64) *pb.Member {
	if i := slices.IndexFunc(e.members, func(m *pb.Member) bool { return m.ID == id }); i >= 0 {
		return e.members[i]
	}
	return nil
}

// start marks a host's member as running, and returns its ID; 0 if it was removed.
func (e *etcd) start(host *membership.Host, alone, restores bool) (id uint64) {
	peerURL := peerURLOf(host.Address)
	e.edit(func() {
		if restores {
			e.members = slices.DeleteFunc(e.members, func(m *pb.Member) bool { return m.PeerURLs[0] != peerURL })
		}
		if len(e.members) == 0 {
			e.add(peerURL, false)
		}
		if moved := e.find(host.MemberID); moved != nil && (alone || len(e.members) == 1) {
			moved.PeerURLs = []string{peerURL} // as dnet-store does, before it serves clients
		}
		i := slices.IndexFunc(e.members, func(m *pb.Member) bool { return m.PeerURLs[0] == peerURL })
		if i < 0 || (host.MemberID != 0 && host.MemberID != e.members[i].ID) {
			return
		}
		own := e.members[i]
		if restores {
			own.IsLearner = false
		}
		if alone {
			e.members = []*pb.Member{own}
		}
		id, own.Name, e.running[own.ID] = own.ID, host.Name, true
	})
	return id
}

func peerURLOf(host netip.Addr) string {
	return "https://" + netip.AddrPortFrom(host, membership.PeerPort).String()
}

// HangMember makes the host's etcd member stop completing requests, while its connections stay open.
func (h *Host) HangMember() {
	e := h.cluster.etcd
	e.edit(func() { e.hanging[peerURLOf(h.Address())] = true })
}

// RaiseAlarm makes all etcd members report an alarm, such as "NOSPACE". The store still takes writes.
func (c *Cluster) RaiseAlarm(alarm string) {
	c.etcd.edit(func() { c.etcd.alarms = append(c.etcd.alarms, "memberID:1 alarm:"+alarm) })
}

// HungRequests returns how many requests the host's etcd member has left unanswered.
func (h *Host) HungRequests() int64 { return h.hungRequests.Load() }

// hang is a grpc.UnaryServerInterceptor that blocks the requests to a hanging member. Status requests still succeed, because
// real etcd answers them from memory.
func (h hostEtcd) hang(ctx context.Context, request any, _ *grpc.UnaryServerInfo, handle grpc.UnaryHandler) (any, error) {
	e := h.host.cluster.etcd
	e.mu.Lock()
	hangs := e.hanging[peerURLOf(h.host.Address())]
	e.mu.Unlock()
	if _, status := request.(*pb.StatusRequest); !hangs || status {
		return handle(ctx, request)
	}
	h.host.hungRequests.Add(1)
	<-ctx.Done()
	return nil, ctx.Err()
}

// hostEtcd implements manager.Etcd for one host.
type hostEtcd struct{ host *Host }

// Installed implements manager.Etcd.
func (hostEtcd) Installed() error { return nil }

// Open implements manager.Etcd.
func (h hostEtcd) Open(string, membership.Access, func() []string) (cnm.Store, error) {
	h.host.storeClients.Add(1)
	return h.host.cluster.Store.Client(&h.host.Uplink), nil
}

// Run implements manager.Etcd. It serves the member list over gRPC, with the host's certificate.
func (h hostEtcd) Run(ctx context.Context, dir membership.Directory, flags []string, ready func()) error {
	host, err := dir.Load()
	if err != nil {
		return err
	}
	tls, err := dir.ServerTLS()
	if err := errors.Join(err, os.MkdirAll(filepath.Join(dir.Store(), "member", "wal", "0.wal"), 0o700)); err != nil {
		return err
	}
	at := host.Address
	if host.Loopback {
		at = host.ListenAddress()
	}
	l, err := stack(h).Listen("tcp", netip.AddrPortFrom(at, membership.StorePort).String())
	if err != nil {
		return err
	}
	defer l.Close() //nolint:errcheck // it never fails
	stopReports, err := h.serveReports(dir, at, tls)
	if err != nil {
		return err
	}
	defer stopReports()
	e := h.host.cluster.etcd
	succession, _ := dir.Succession() // nil after an error
	restores := succession != nil && succession.Backup != nil && host.MemberID == 0
	m := &memberServer{etcd: e, id: e.start(host, slices.Contains(flags, membership.RecoverFlag), restores)}
	if m.id == 0 {
		return fmt.Errorf("member %d was removed", host.MemberID)
	}
	defer e.edit(func() { delete(e.running, m.id) })
	server := grpc.NewServer(grpc.Creds(credentials.NewTLS(tls)), grpc.UnaryInterceptor(h.hang))
	pb.RegisterClusterServer(server, m)
	pb.RegisterMaintenanceServer(server, m)
	pb.RegisterKVServer(server, m)
	defer server.Stop()
	defer context.AfterFunc(ctx, server.Stop)()
	ready()
	return server.Serve(l)
}

// memberServer is the gRPC API of one member.
type memberServer struct {
	pb.UnimplementedClusterServer
	pb.UnimplementedMaintenanceServer
	pb.UnimplementedKVServer
	etcd *etcd
	id   uint64
}

func (s *memberServer) header() *pb.ResponseHeader {
	return &pb.ResponseHeader{ClusterId: 1, MemberId: s.id}
}

// propose runs a request that needs quorum.
func (s *memberServer) propose(request func(*etcd) error) (err error) {
	e := s.etcd
	e.edit(func() {
		err = rpctypes.ErrGRPCNoLeader
		if e.leader() != 0 && e.find(s.id) != nil {
			err = request(e)
		}
	})
	return err
}

func (s *memberServer) MemberList(context.Context, *pb.MemberListRequest) (*pb.MemberListResponse, error) {
	out := &pb.MemberListResponse{Header: s.header()}
	return out, s.propose(func(e *etcd) error {
		for _, m := range e.members {
			out.Members = append(out.Members, &pb.Member{ID: m.ID, Name: m.Name, PeerURLs: m.PeerURLs, IsLearner: m.IsLearner})
		}
		return nil
	})
}

func (s *memberServer) MemberAdd(_ context.Context, in *pb.MemberAddRequest) (*pb.MemberAddResponse, error) {
	return &pb.MemberAddResponse{Header: s.header()}, s.propose(func(e *etcd) error {
		e.add(strings.Join(in.PeerURLs, ","), in.IsLearner)
		return nil
	})
}

func (s *memberServer) MemberPromote(_ context.Context, in *pb.MemberPromoteRequest) (*pb.MemberPromoteResponse, error) {
	return &pb.MemberPromoteResponse{Header: s.header()}, s.propose(func(e *etcd) error {
		if e.find(in.ID) == nil || !e.running[in.ID] {
			return rpctypes.ErrGRPCLearnerNotReady
		}
		e.find(in.ID).IsLearner = false
		return nil
	})
}

// MemberRemove refuses, as etcd does, to remove a member that the quorum needs.
func (s *memberServer) MemberRemove(_ context.Context, in *pb.MemberRemoveRequest) (*pb.MemberRemoveResponse, error) {
	return &pb.MemberRemoveResponse{Header: s.header()}, s.propose(func(e *etcd) error {
		before := e.members
		e.members = slices.DeleteFunc(slices.Clone(before), func(m *pb.Member) bool { return m.ID == in.ID })
		switch {
		case len(e.members) == len(before):
			return rpctypes.ErrGRPCMemberNotFound
		case e.firstOfMost(func(m *pb.Member) bool { return e.running[m.ID] }) == 0:
			e.members = before
			return rpctypes.ErrGRPCUnhealthy
		}
		return nil
	})
}

func (s *memberServer) Status(context.Context, *pb.StatusRequest) (*pb.StatusResponse, error) {
	s.etcd.mu.Lock()
	defer s.etcd.mu.Unlock()
	return &pb.StatusResponse{Header: s.header(), Leader: s.etcd.leader(), RaftAppliedIndex: 1, DbSizeQuota: 1 << 30, Errors: s.etcd.alarms}, nil
}

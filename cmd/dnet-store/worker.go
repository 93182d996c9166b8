package main

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/etcdserver"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3rpc"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/docker/libnetwork/internal/cluster/membership/members"
	"github.com/docker/libnetwork/internal/cluster/membership/worker"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/datastore/remotestore"
)

// The etcd methods that a host with the worker role may call. Only txnMethod can write.
const (
	rangeMethod = "/etcdserverpb.KV/Range"
	watchMethod = "/etcdserverpb.Watch/Watch"
	txnMethod   = "/etcdserverpb.KV/Txn"
)

// These etcd key prefixes must match the key layout of package datastore/etcd.
const (
	// root is the key prefix of records.
	root = members.Root
	// slots is the etcd key prefix of commit markers. A client writes a marker in a transaction, so that it can later
	// find out whether the transaction was committed.
	slots = remotestore.DefaultPrefix + ".commits/"
)

var errWorker = status.Error(codes.PermissionDenied, "this host is a worker and may not make this request to etcd; use an administrator host")

// serveWorker authorizes and runs a request from a host with the worker role, which may write only its own records.
func (g *gate) serveWorker(ctx context.Context, w worker.Worker, method string, request any, handle grpc.UnaryHandler) (any, error) {
	if method == rangeMethod || method == members.ListMethod {
		return handle(ctx, request)
	}
	txn, ok := request.(*pb.TxnRequest)
	if !ok || method != txnMethod {
		return nil, errWorker
	}
	// Collect the records that the etcd transaction writes, and refuse writes in its failure branch. Such writes cannot
	// be authorized safely: serveWorker adds its own revision comparisons to the transaction, and the failure branch
	// also runs when one of those comparisons fails.
	writes, plain := recordWrites(w, txn.Success)
	if onFailure, plainToo := recordWrites(w, txn.Failure); !plain || !plainToo || len(onFailure) > 0 {
		return nil, errWorker
	}
	if len(writes) == 0 {
		return handle(ctx, txn)
	}
	state := &snapshot{ctx: ctx, member: g.member.Load(), read: make(map[string]int64), lists: make(map[string][]cnm.KeyValue)}
	verdict := w.May(state, writes)
	if verdict == nil {
		return handle(ctx, &pb.TxnRequest{Compare: slices.Concat(txn.Compare, state.guards()), Success: txn.Success, Failure: txn.Failure})
	}
	if !errors.Is(verdict, cnm.Forbidden) {
		return nil, status.Error(codes.Unavailable, verdict.Error())
	}
	// The write is forbidden. The cause may be only that the worker lost a race, for example to claim a free address.
	// To find out, run the transaction without its success branch. If the comparisons fail, the worker gets the usual
	// conflict response and retries.
	answer, err := handle(ctx, &pb.TxnRequest{Compare: txn.Compare, Failure: txn.Failure})
	if response, ok := answer.(*pb.TxnResponse); err != nil || (ok && !response.Succeeded) {
		return answer, err
	}
	return nil, status.Error(codes.PermissionDenied, verdict.Error())
}

// recordWrites returns the puts and deletes of records in a worker's etcd operations, including nested transactions.
//
// The second result is false if an operation is of a kind that the daemon never sends, such as a write to a key range
// or a write with a lease. It is also false if the worker writes a key other than a record or one of its own commit
// markers.
func recordWrites(w worker.Worker, operations []*pb.RequestOp) (writes []remotestore.Write, plain bool) {
	for _, op := range operations {
		var write remotestore.Write
		put, deletion, nested := op.GetRequestPut(), op.GetRequestDeleteRange(), op.GetRequestTxn()
		switch {
		case op.GetRequestRange() != nil:
			continue
		case nested != nil:
			inner, plain := recordWrites(w, slices.Concat(nested.Success, nested.Failure))
			if !plain {
				return nil, false
			}
			writes = append(writes, inner...)
			continue
		case put != nil && put.Lease == 0 && !put.IgnoreValue && !put.IgnoreLease:
			write = remotestore.Write{Key: string(put.Key), Value: put.Value}
		case deletion != nil && len(deletion.RangeEnd) == 0:
			write = remotestore.Write{Key: string(deletion.Key), Delete: true}
		default:
			return nil, false
		}
		if (write.Key == root && !write.Delete) || strings.HasPrefix(write.Key, slots+w.ID+"/") {
			continue
		}
		if write.Key, plain = strings.CutPrefix(write.Key, root); !plain {
			return nil, false
		}
		writes = append(writes, write)
	}
	return writes, true
}

// snapshot gives a consistent view of the records in etcd: all its reads use the revision that was current at its first
// read. It implements remotestore.Reader.
type snapshot struct {
	ctx      context.Context
	member   *etcdserver.EtcdServer
	revision int64
	// read maps each key passed to snapshot.Get to the key's etcd revision. The revision of a missing key is 0.
	read  map[string]int64
	lists map[string][]cnm.KeyValue
}

// fetch reads the keys in the range [key, end) at the snapshot's revision. To read a single key, pass end == nil. An
// empty, non-nil slice would select all keys from key onwards.
func (s *snapshot) fetch(key string, end []byte) (*pb.RangeResponse, error) {
	response, err := s.member.Range(s.ctx, &pb.RangeRequest{Key: []byte(key), RangeEnd: end, Revision: s.revision, Serializable: s.revision != 0})
	if err == nil && s.revision == 0 {
		s.revision = response.Header.Revision
	}
	return response, err
}

// Get implements remotestore.Reader. It reads a key at the snapshot's revision. It also records the key's modification
// revision, so that the transaction can be made to fail if the key changes after this read.
func (s *snapshot) Get(key string) ([]byte, bool, error) {
	response, err := s.fetch(root+key, nil)
	s.read[key] = 0
	if err != nil || len(response.Kvs) == 0 {
		return nil, false, err
	}
	s.read[key] = response.Kvs[0].ModRevision
	return response.Kvs[0].Value, true, nil
}

// List implements remotestore.Reader. It reads all keys with the prefix at the snapshot's revision, and caches the
// result.
func (s *snapshot) List(prefix string) (out []cnm.KeyValue, err error) {
	if out, known := s.lists[prefix]; known {
		return out, nil
	}
	response, err := s.fetch(root+prefix, []byte(clientv3.GetPrefixRangeEnd(root+prefix)))
	if err != nil {
		return nil, err
	}
	for _, entry := range response.Kvs {
		out = append(out, cnm.KeyValue{Key: string(bytes.TrimPrefix(entry.Key, []byte(root))), Value: entry.Value})
	}
	s.lists[prefix] = out
	return out, nil
}

// guards returns etcd comparisons that make a transaction fail if any key read by Get has changed since.
func (s *snapshot) guards() (out []*pb.Compare) {
	for key, revision := range s.read {
		out = append(out, &pb.Compare{
			Key: []byte(root + key), Target: pb.Compare_MOD, Result: pb.Compare_EQUAL, TargetUnion: &pb.Compare_ModRevision{ModRevision: revision},
		})
	}
	return out
}

// register adds a custom gRPC method, members.ListMethod, to etcd's server. The method lists the etcd members.
func (g *gate) register(server *grpc.Server) {
	service, method, _ := strings.Cut(members.ListMethod[1:], "/")
	list := func(ctx context.Context, _ any) (any, error) {
		return v3rpc.NewClusterServer(g.member.Load()).MemberList(ctx, &pb.MemberListRequest{Linearizable: true})
	}
	handler := func(_ any, ctx context.Context, decode func(any) error, intercept grpc.UnaryServerInterceptor) (any, error) {
		request := new(pb.MemberListRequest)
		if err := decode(request); err != nil {
			return nil, err
		}
		return intercept(ctx, request, &grpc.UnaryServerInfo{FullMethod: members.ListMethod}, list)
	}
	server.RegisterService(&grpc.ServiceDesc{ServiceName: service, Methods: []grpc.MethodDesc{{MethodName: method, Handler: handler}}}, nil)
}

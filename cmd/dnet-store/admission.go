package main

import (
	"context"
	"crypto/x509"
	"encoding/json"
	"sync/atomic"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/etcdserver"
	"go.etcd.io/etcd/server/v3/storage/mvcc"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cluster/membership"
	"github.com/docker/libnetwork/internal/cluster/membership/ca"
	"github.com/docker/libnetwork/internal/cluster/membership/lineage"
	"github.com/docker/libnetwork/internal/cluster/membership/worker"
)

// gate authorizes etcd requests. It rejects hosts that have been removed from the cluster but whose certificates are still
// valid, and lets hosts with the worker role write only their own records. It checks every request and stream message,
// because a host can keep a connection open indefinitely.
//
// It also rejects a client that has seen newer cluster data than this member has. So a member that was reverted to a
// snapshot can neither give clients old data nor tell them that they were removed.
type gate struct {
	// own is this host's certificate. A client with the same public key is accepted even if the list of admitted hosts
	// does not include it. Otherwise this host could not write the first such list in a new cluster.
	own *x509.Certificate
	// member is the local etcd server; nil until it has started.
	member atomic.Pointer[etcdserver.EtcdServer]
	// generation caches the generation of the local data, as of the last write to its history.
	generation atomic.Pointer[storedGeneration]
}

// storedGeneration holds a generation, its encoding for gRPC metadata, and the revision of the history from which it was
// read.
type storedGeneration struct {
	lineage.Generation
	header  metadata.MD
	written int64
}

var (
	errStarting = status.Error(codes.Unavailable, "the member is starting")
	errReverted = status.Error(codes.Unavailable, "the member was reverted to older data: it lacks a recovery, a restore or a change of membership that this host has seen")
)

// options returns the gRPC server options that make etcd authorize every request and stream through g.
func (g *gate) options() []grpc.ServerOption {
	return []grpc.ServerOption{
		grpc.ChainUnaryInterceptor(func(ctx context.Context, request any, call *grpc.UnaryServerInfo, handle grpc.UnaryHandler) (any, error) {
			generation, err := g.checkSuccessor(ctx)
			if err != nil {
				return nil, err
			}
			host, err := g.check(ctx)
			if err != nil {
				return nil, err
			}
			if _, lists := request.(*pb.MemberListRequest); lists {
				_ = grpc.SetHeader(ctx, generation.header) // it fails only after the response has begun
			}
			if host.Worker {
				return g.serveWorker(ctx, worker.Worker{ID: host.ID, Address: host.Address}, call.FullMethod, request, handle)
			}
			return handle(ctx, request)
		}),
		grpc.ChainStreamInterceptor(func(service any, stream grpc.ServerStream, call *grpc.StreamServerInfo, handle grpc.StreamHandler) error {
			if _, err := g.checkSuccessor(stream.Context()); err != nil {
				return err
			}
			ctx, cancel := context.WithCancelCause(stream.Context())
			defer cancel(nil)
			err := handle(service, &gatedStream{ServerStream: stream, gate: g, method: call.FullMethod, ctx: ctx, end: cancel})
			if refused := context.Cause(ctx); status.Code(refused) == codes.PermissionDenied || status.Code(refused) == codes.Unavailable {
				return refused
			}
			return err
		}),
	}
}

// checkSuccessor returns the member's generation. It returns an error if the client has seen cluster data that this member
// is not a successor of. A client that has seen none sends nothing.
func (g *gate) checkSuccessor(ctx context.Context) (*storedGeneration, error) {
	member := g.member.Load()
	if member == nil {
		return nil, errStarting
	}
	var known lineage.Known
	if values := metadata.ValueFromIncomingContext(ctx, lineage.KnownKey); len(values) > 0 {
		if err := json.Unmarshal([]byte(values[0]), &known); err != nil {
			return nil, status.Errorf(codes.InvalidArgument, "metadata %s: %v", lineage.KnownKey, err)
		}
	}
	for current := false; ; current = true {
		generation, err := g.readGeneration(ctx, member)
		switch {
		case err != nil:
			return nil, status.Error(codes.Unavailable, err.Error())
		case known.SucceededBy(generation.Generation, stageIn(member)):
			return generation, nil
		case current:
			return nil, errReverted
		}
		if err := member.LinearizableReadNotify(ctx); err != nil { // the member may only lag behind the others
			return nil, status.Error(codes.Unavailable, err.Error())
		}
	}
}

// readGeneration returns the generation of the local data. It decodes the history only when that has changed.
func (g *gate) readGeneration(ctx context.Context, member *etcdserver.EtcdServer) (*storedGeneration, error) {
	found, err := member.KV().Range(ctx, []byte(lineage.HistoryKey), nil, mvcc.RangeOptions{})
	if last := g.generation.Load(); err == nil && last != nil && len(found.KVs) == 1 && found.KVs[0].ModRevision == last.written {
		return last, nil
	}
	history, written, err := readHistory(ctx, member)
	if err != nil {
		return nil, err
	}
	text, _ := json.Marshal(history.Generation) // cannot fail
	read := &storedGeneration{history.Generation, metadata.Pairs(lineage.GenerationKey, string(text)), written}
	g.generation.Store(read)
	return read, nil
}

// check identifies the host that sent a request by its TLS certificate. It returns an error unless the cluster store
// lists that host as admitted to the cluster.
func (g *gate) check(ctx context.Context) (host ca.Host, err error) {
	from, ok := peer.FromContext(ctx)
	if !ok {
		return host, status.Error(codes.Unauthenticated, "the connection has no certificate")
	}
	secure, ok := from.AuthInfo.(credentials.TLSInfo)
	if !ok || len(secure.State.VerifiedChains) == 0 {
		return host, status.Error(codes.Unauthenticated, "the connection has no certificate")
	}
	return g.identify(ctx, secure.State.PeerCertificates[0])
}

// identify returns the host that owns a verified certificate, or a gRPC error unless that host is admitted.
func (g *gate) identify(ctx context.Context, certificate *x509.Certificate) (host ca.Host, err error) {
	member := g.member.Load()
	if member == nil {
		return host, errStarting
	}
	if string(certificate.RawSubjectPublicKeyInfo) == string(g.own.RawSubjectPublicKeyInfo) {
		return host, nil
	}
	key := []byte(root + cluster.Admissions + certificate.Subject.CommonName)
	if found, err := member.KV().Range(ctx, key, nil, mvcc.RangeOptions{}); err == nil && len(found.KVs) == 1 {
		if host, ok := membership.Identify(certificate, found.KVs[0].Value); ok {
			return host, nil
		}
	}
	// The local etcd database does not list the host as admitted, but it may lag behind the other members. Check again
	// with a linearizable read.
	latest, err := member.Range(ctx, &pb.RangeRequest{Key: key})
	switch {
	case err != nil && ctx.Err() != nil:
		return host, err
	case err != nil:
		return host, status.Error(codes.Unavailable, err.Error())
	case len(latest.Kvs) == 1:
		if host, ok := membership.Identify(certificate, latest.Kvs[0].Value); ok {
			return host, nil
		}
	}
	return host, status.Error(codes.PermissionDenied, membership.ErrRemoved.Error())
}

// gatedStream is a gRPC stream that ends when its host is removed from the cluster.
type gatedStream struct {
	grpc.ServerStream
	gate   *gate
	method string
	ctx    context.Context
	end    context.CancelCauseFunc
}

// Context implements grpc.ServerStream.
func (s *gatedStream) Context() context.Context { return s.ctx }

// SendMsg implements grpc.ServerStream. It checks that the host is still authorized before sending.
func (s *gatedStream) SendMsg(message any) error {
	if err := s.check(); err != nil {
		return err
	}
	return s.ServerStream.SendMsg(message)
}

// RecvMsg implements grpc.ServerStream. It checks that the host is still authorized after receiving.
func (s *gatedStream) RecvMsg(message any) error {
	if err := s.ServerStream.RecvMsg(message); err != nil {
		return err
	}
	return s.check()
}

func (s *gatedStream) check() error {
	host, err := s.gate.check(s.ctx)
	if err == nil && host.Worker && s.method != watchMethod {
		err = errWorker
	}
	if err != nil {
		s.end(err)
	}
	return err
}

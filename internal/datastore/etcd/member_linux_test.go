package etcd_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/datastore/etcd"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/storeserver"
)

// sickMember forwards gRPC calls to an etcd. The calls that "hangs" selects get no answer, while the connection stays
// healthy, as with a member whose disk hangs.
type sickMember struct {
	address string
	hangs   atomic.Pointer[func(method string, request []byte) bool]
	// hung counts the calls that got no answer.
	hung atomic.Int64
	// allowed is the time that the last call had until its deadline.
	allowed atomic.Int64
}

func newSickMember(t *testing.T, target string) *sickMember {
	conn, err := grpc.NewClient(target, grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithNoProxy())
	if err != nil {
		t.Fatal(err)
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	m := &sickMember{address: listener.Addr().String()}
	server := grpc.NewServer(grpc.UnknownServiceHandler(func(_ any, in grpc.ServerStream) error { return m.forward(conn, in) }))
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(func() { server.Stop(); _ = conn.Close() })
	return m
}

func (m *sickMember) stall(which func(method string, request []byte) bool) { m.hangs.Store(&which) }

func everything(string, []byte) bool { return true }

// forward passes on the first request of a call, and all its responses. An Empty message keeps unknown fields.
func (m *sickMember) forward(conn *grpc.ClientConn, in grpc.ServerStream) error {
	method, _ := grpc.MethodFromServerStream(in)
	var request, response emptypb.Empty
	if err := in.RecvMsg(&request); err != nil {
		return err
	}
	if deadline, has := in.Context().Deadline(); has {
		m.allowed.Store(int64(time.Until(deadline)))
	}
	await := func() error {
		if hangs := m.hangs.Load(); hangs == nil || !(*hangs)(method, request.ProtoReflect().GetUnknown()) {
			return nil
		}
		m.hung.Add(1)
		<-in.Context().Done()
		return in.Context().Err()
	}
	if err := await(); err != nil {
		return err
	}
	if !strings.HasSuffix(method, "/Watch") {
		if err := conn.Invoke(in.Context(), method, &request, &response); err != nil {
			return err
		}
		return in.SendMsg(&response)
	}
	out, err := conn.NewStream(in.Context(), &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}, method)
	if err == nil {
		err = out.SendMsg(&request)
	}
	for err == nil {
		if err = out.RecvMsg(&response); err == nil {
			err = await()
		}
		if err == nil {
			err = in.SendMsg(&response)
		}
	}
	return err
}

// sickCluster returns two ways to one etcd, and a store that has used only the first.
func sickCluster(t *testing.T) (first, second *sickMember, s *etcd.Store) {
	server := storeserver.Etcd(t, nil)
	first, second = newSickMember(t, server.Address), newSickMember(t, server.Address)
	second.stall(everything) // on a busy machine it could win the race
	s = open(t, first.address+","+second.address, etcd.Options{Timeout: 6 * time.Second})
	putKey(t, s, "first")
	second.hangs.Store(nil)
	return first, second, s
}

func putKey(t *testing.T, s cnm.Store, key string) {
	t.Helper()
	if err := s.Update(t.Context(), func(tx cnm.Tx) error { return tx.Put(key, []byte("x")) }); err != nil {
		t.Fatal(err)
	}
}

func TestStalledMemberIsLeft(t *testing.T) {
	t.Parallel()
	first, _, s := sickCluster(t)
	first.stall(everything)
	for i := range 20 {
		putKey(t, s, fmt.Sprint("key", i))
	}
	if hung := first.hung.Load(); hung > 2 {
		t.Errorf("the member that hangs got %d requests; want one, and one check", hung)
	}
}

func TestOnlyTheFirstTimeoutIsShort(t *testing.T) {
	t.Parallel()
	server := storeserver.Etcd(t, nil)
	first, second := newSickMember(t, server.Address), newSickMember(t, server.Address)
	const timeout = time.Minute // a request gets a fifth of it, or a third
	second.stall(everything)
	s := open(t, first.address+","+second.address, etcd.Options{Timeout: timeout})
	putKey(t, s, "first")
	if allowed := time.Duration(first.allowed.Load()); allowed > timeout/5 {
		t.Errorf("a commit may take %s", allowed)
	}
	second.hangs.Store(nil)
	first.stall(everything)
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	if s.View(ctx, func(cnm.Tx) error { return nil }) == nil {
		t.Fatal("the member that hangs has answered")
	}
	putKey(t, s, "second")
	if allowed := time.Duration(second.allowed.Load()); allowed <= timeout/5 {
		t.Errorf("after a failure, a commit may take only %s", allowed)
	}
}

func TestReadReplacesIdleCheck(t *testing.T) {
	t.Parallel()
	s := open(t, storeserver.Etcd(t, nil).Address, etcd.Options{})
	s.SetIdleCheck(time.Hour)
	before := s.UntilIdle()
	err := s.View(t.Context(), func(tx cnm.Tx) error {
		_, err := tx.Get("missing")
		return err
	})
	if after := s.UntilIdle(); before > 0 || after <= 0 || after > time.Hour {
		t.Errorf("the check is due in %s before a read, and in %s after it (%v)", before, after, err)
	}
}

func TestIdleWatchLeavesStalledMember(t *testing.T) {
	t.Parallel()
	first, second, s := sickCluster(t)
	s.SetIdleCheck(100 * time.Millisecond)
	ctx, cancel := context.WithTimeout(t.Context(), kerneltest.Limit)
	defer cancel()
	for changes, err := range s.Watch(ctx, "") {
		switch {
		case err != nil:
			t.Fatal(err)
		case changes[0].Key == "second":
			return
		}
		first.stall(everything)
		putKey(t, open(t, second.address, etcd.Options{}), "second")
	}
	t.Error("the watch has not reported the key")
}

// A commit that never gets an answer, while reads and the check of its outcome do, is not repeated for ever.
func TestLostCommitsEnd(t *testing.T) {
	t.Parallel()
	member := newSickMember(t, storeserver.Etcd(t, nil).Address)
	member.stall(func(_ string, request []byte) bool { return strings.Contains(string(request), "doomed") })
	ctx, cancel := context.WithTimeout(t.Context(), kerneltest.Limit)
	defer cancel()
	err := open(t, member.address, etcd.Options{Timeout: 3 * time.Second}).Update(ctx, func(tx cnm.Tx) error { return tx.Put("doomed", []byte("x")) })
	if !errors.Is(err, cnm.Unavailable) || ctx.Err() != nil {
		t.Errorf("got %v", err)
	}
}

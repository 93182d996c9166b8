package etcd

import (
	"context"
	"errors"
	"strings"
	"testing"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/docker/libnetwork/internal/cnm"
)

func TestKindsOfErrors(t *testing.T) {
	for cause, kind := range map[error]cnm.Kind{
		rpctypes.ErrTooManyRequests: cnm.Unavailable, rpctypes.ErrNoSpace: cnm.Exhausted, rpctypes.ErrFutureRev: cnm.Conflict,
		status.Error(codes.Unknown, "raft: stopped"): cnm.Unavailable, status.Error(codes.Unknown, "raft proposal dropped"): cnm.Unavailable,
		rpctypes.ErrGRPCNotSupportedForLearner: cnm.Unavailable, rpctypes.Error(rpctypes.ErrGRPCNotSupportedForLearner): cnm.Unavailable,
	} {
		if err := new(Store).wrap(cause); !errors.Is(err, kind) {
			t.Errorf("%v: is %q, want %q", cause, cnm.KindOf(err), kind)
		}
	}
}

// A server that notices the deadline first reports it with either code.
func TestDeadlineAtServerIsUnavailable(t *testing.T) {
	for _, c := range []codes.Code{codes.DeadlineExceeded, codes.Unknown} {
		if err := new(Store).wrap(status.Error(c, context.DeadlineExceeded.Error())); !errors.Is(err, cnm.Unavailable) {
			t.Errorf("code %s: got %v of kind %s, want Unavailable", c, err, cnm.KindOf(err))
		}
	}
}

func TestBuiltInStoreSpeaksOfQuorum(t *testing.T) {
	external, builtIn := new(Store), new(Store)
	builtIn.options.Servers = func() []string { return nil }
	for _, cause := range []error{context.DeadlineExceeded, status.Error(codes.Unavailable, "etcdserver: no leader")} {
		if got := builtIn.wrap(cause).Error(); !strings.Contains(got, "no quorum") || !strings.Contains(got, "dnet doctor") {
			t.Errorf("the built-in etcd: %s", got)
		}
		if got := external.wrap(cause).Error(); !strings.Contains(got, "check that its servers run") {
			t.Errorf("an external etcd: %s", got)
		}
	}
}

package etcd

import (
	"errors"
	"testing"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/docker/libnetwork/internal/cnm"
)

func TestKindsOfErrors(t *testing.T) {
	for cause, kind := range map[error]cnm.Kind{
		rpctypes.ErrTooManyRequests: cnm.Unavailable, rpctypes.ErrNoSpace: cnm.Exhausted, rpctypes.ErrFutureRev: cnm.Conflict,
	} {
		if err := new(Store).wrap(cause); !errors.Is(err, kind) {
			t.Errorf("%v: is %q, want %q", cause, cnm.KindOf(err), kind)
		}
	}
}

package etcd

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/datastore/remotestore"
)

// wrap adds an error kind to an etcd client error. Unavailable means that a retry may succeed.
func (s *Store) wrap(err error) error {
	var known *cnm.Error
	switch {
	case err == nil:
		return nil
	case errors.As(err, &known):
		return err
	case errors.Is(err, remotestore.ErrClosed):
		return cnm.E(s.name, cnm.Unavailable, err)
	case errors.Is(err, rpctypes.ErrCompacted), errors.Is(err, rpctypes.ErrFutureRev):
		return cnm.E(s.name, cnm.Conflict, errForgotten)
	case errors.Is(err, rpctypes.ErrRequestTooLarge), errors.Is(err, rpctypes.ErrTooManyOps):
		return cnm.E(s.name, cnm.Exhausted, fmt.Errorf("%w: one transaction writes more than the servers allow", err))
	case errors.Is(err, rpctypes.ErrTooManyRequests): // the etcd member lags in applying its Raft log
		return cnm.E(s.name, cnm.Unavailable, err)
	case rpctypes.ErrorDesc(err) == rpctypes.ErrorDesc(rpctypes.ErrGRPCNotSupportedForLearner): // a former member has joined again
		return cnm.E(s.name, cnm.Unavailable, fmt.Errorf("the etcd member is only a learner; %s", s.silenceAdvice()))
	case errors.Is(err, rpctypes.ErrNoSpace) && s.options.Servers != nil:
		return cnm.E(s.name, cnm.Exhausted, fmt.Errorf("%w: the members are compacting their data; try again, or see: dnet doctor", err))
	case errors.Is(err, rpctypes.ErrNoSpace):
		return cnm.E(s.name, cnm.Exhausted, fmt.Errorf("%w: the servers accept no writes; compact and defragment them, then run: etcdctl alarm disarm", err))
	case errors.Is(err, rpctypes.ErrAuthFailed), errors.Is(err, rpctypes.ErrPermissionDenied), errors.Is(err, rpctypes.ErrUserEmpty),
		errors.Is(err, rpctypes.ErrAuthNotEnabled):
		return cnm.E(s.name, cnm.Forbidden, fmt.Errorf("%w; check the user name, the password and the user's roles", err))
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled), isDeadline(err):
		return cnm.E(s.name, cnm.Unavailable, fmt.Errorf("no answer; %s", s.silenceAdvice()))
	}
	return s.byCode(err)
}

// silenceAdvice says what to do about servers that do not answer. The user of the built-in etcd has set up no servers, and knows
// them as hosts of the cluster.
func (s *Store) silenceAdvice() string {
	if s.options.Servers != nil {
		return "there is no quorum, or this host cannot reach it; to see which etcd members are down, run: dnet doctor"
	}
	return "check that its servers run and can be reached"
}

func (s *Store) byCode(err error) error {
	switch code(err) {
	case codes.Unavailable, codes.DeadlineExceeded, codes.Canceled, codes.Aborted:
		return cnm.E(s.name, cnm.Unavailable, fmt.Errorf("%s; %s", status.Convert(err).Message(), s.silenceAdvice()))
	case codes.ResourceExhausted:
		return cnm.E(s.name, cnm.Exhausted, err)
	case codes.Unauthenticated:
		// A restarted server forgets its auth tokens. Report the error as Unavailable, so that the client logs in
		// again.
		return cnm.E(s.name, cnm.Unavailable, err)
	case codes.PermissionDenied:
		return cnm.E(s.name, cnm.Forbidden, errors.New(status.Convert(err).Message()))
	case codes.InvalidArgument, codes.Unimplemented, codes.FailedPrecondition:
		return cnm.E(s.name, cnm.Internal, err)
	}
	// Match these errors by their text, since they have no gRPC code. "no available endpoints" comes from the etcd
	// client. The other errors come from an etcd member that is stopping or losing its leader.
	for _, text := range []string{"no available endpoints", "unexpected HTTP status code received from server", "raft: stopped", "raft proposal dropped"} {
		if strings.Contains(err.Error(), text) {
			return cnm.E(s.name, cnm.Unavailable, err)
		}
	}
	return cnm.E(s.name, cnm.Internal, err)
}

// isDeadline reports whether err is the server's report that the request's deadline has passed. The server can notice
// that before this process does. etcd then returns the error of its own context, with the gRPC code Unknown.
func isDeadline(err error) bool {
	c := code(err)
	return (c == codes.DeadlineExceeded || c == codes.Unknown) && status.Convert(err).Message() == context.DeadlineExceeded.Error()
}

func code(err error) codes.Code {
	var typed rpctypes.EtcdError
	if errors.As(err, &typed) {
		return typed.Code()
	}
	return status.Code(err)
}

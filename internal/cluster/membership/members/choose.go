package members

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/docker/libnetwork/internal/cluster/membership"
	"github.com/docker/libnetwork/internal/util/backoff"
)

// This file chooses the one etcd member that gets a Client's requests. A member whose disk hangs keeps its connections
// open, so neither the etcd client's round robin nor the other members take it for dead.

// headStart is how long the member in use has to list the members before the others are asked too.
const headStart = 500 * time.Millisecond

// choice is the member in use among the voting ones.
type choice struct {
	access membership.Access
	own    netip.Addr
	stores []netip.AddrPort
	inUse  netip.AddrPort
	// learners are the etcd members that were non-voting in the last member list. They are tried too if the member in use does not
	// answer, because they may since have been promoted, or have recovered or restored the cluster.
	learners []netip.Addr
}

// others returns the members to ask if the member in use does not answer.
func (c *choice) others() []netip.AddrPort {
	out := slices.Clone(c.stores)
	for _, learner := range c.learners {
		if at := netip.AddrPortFrom(learner, membership.StorePort); !slices.Contains(out, at) {
			out = append(out, at)
		}
	}
	return slices.DeleteFunc(out, func(at netip.AddrPort) bool { return at == c.inUse })
}

// among replaces the voting members, and reports whether the member in use has changed. If that member is gone, it
// picks this host's own member, or else a random one, so that the members share the load.
func (c *choice) among(stores []netip.AddrPort) (changed bool) {
	c.stores = stores
	if len(stores) == 0 || slices.Contains(stores, c.inUse) {
		return false
	}
	if c.inUse = netip.AddrPortFrom(c.own, membership.StorePort); !slices.Contains(stores, c.inUse) {
		c.inUse = stores[rand.N(len(stores))]
	}
	return true
}

func (c *choice) endpoints() []string { return endpoints([]netip.AddrPort{c.inUse}) }

// Use replaces the voting members that the client chooses from.
func (c *Client) Use(stores []netip.AddrPort) {
	if c.choice.among(stores) {
		c.client.SetEndpoints(c.choice.endpoints()...)
	}
}

// isAnswer reports whether the result of listing the members comes from a member that works.
func isAnswer(err error) bool { return err == nil || status.Code(err) == codes.PermissionDenied }

// isLearner reports whether a member has refused a request because it does not vote.
func isLearner(err error) bool {
	return status.Convert(err).Message() == status.Convert(rpctypes.ErrGRPCNotSupportedForLearner).Message()
}

// list returns the first answer of any member, and uses that member from then on. Every change of the members starts
// with a list, so it goes to a member that has just answered.
func (c *Client) list(ctx context.Context) (*listing, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	others := c.choice.others()
	var answers []answer[*listing]
	var group sync.WaitGroup
	group.Go(func() {
		for len(others) > 0 && backoff.Sleep(ctx, headStart) == nil {
			answers = askEach(ctx, others, c.choice.access, func(ctx context.Context, conn *grpc.ClientConn) (*listing, error) {
				out, err := judge(ctx, conn, c.worker)
				if isAnswer(err) {
					cancel()
				}
				return out, err
			})
		}
	})
	out, err := c.listInUse(ctx)
	if isAnswer(err) {
		cancel()
	}
	group.Wait()
	c.Demoted = isLearner(err)
	for _, a := range answers {
		c.Demoted = c.Demoted || (isLearner(a.err) && slices.Contains(c.choice.stores, a.at))
		if !isAnswer(err) && isAnswer(a.err) {
			out, err, c.choice.inUse = a.value, a.err, a.at
			c.client.SetEndpoints(c.choice.endpoints()...)
		}
	}
	return out, err
}

// listInUse asks the member in use. Except on a worker, it waits for a member that is starting or has no leader.
func (c *Client) listInUse(ctx context.Context) (*listing, error) {
	if c.worker {
		return judge(ctx, c.client.ActiveConnection(), true)
	}
	ctx, out := newListing(ctx)
	answer, err := c.client.MemberList(ctx)
	out.MemberListResponse = (*pb.MemberListResponse)(answer)
	return out, err
}

// canSpare returns an error unless most of the other voters work, so that they have quorum once a member is removed.
// etcd checks only that they are connected.
func (c *Client) canSpare(ctx context.Context, all []Member, leaving Member) error {
	staying := voters(all, leaving.Address)
	if leaving.Learner || len(staying) == 0 {
		return nil
	}
	var silent []error
	for _, a := range judgeEach(ctx, staying, c.choice.access) {
		if a.err != nil {
			silent = append(silent, fmt.Errorf("the etcd member at %s does not answer, and quorum would depend on it", a.at.Addr()))
		}
	}
	if 2*len(silent) < len(staying) {
		return nil
	}
	return errors.Join(silent...)
}

package members

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"net/netip"
	"net/url"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/docker/libnetwork/internal/cluster/membership"
	"github.com/docker/libnetwork/internal/cluster/membership/lineage"
	"github.com/docker/libnetwork/internal/cnm"
)

// Timeouts for connecting and for a request, and the pause between retries.
const (
	connectTime = 2 * time.Second
	askTime     = 5 * time.Second
	pause       = 200 * time.Millisecond
)

// Client reads and changes the etcd member list.
type Client struct {
	client *clientv3.Client
	choice choice
	worker bool
	// own is the connection to this host's etcd member. It is nil until it is needed, and again after an error.
	own *grpc.ClientConn
	// Store is the etcd cluster ID that the last call of List received. The ID changes when the etcd cluster is
	// recreated.
	Store uint64
	// Generation is the cluster's generation in the last answer to List. It is nil if that answer lacked it.
	Generation *lineage.Generation
	// Demoted is true if the last call of List has found a learner where it expected a voter.
	Demoted bool
	// learners holds the time at which each learner was first listed, by member ID. failed holds the time at which a host's learner was
	// last found overdue, by the host's address.
	learners map[uint64]time.Time
	failed   map[netip.Addr]time.Time
}

// Open returns a client for the etcd members listed in host.Stores. It does not connect yet.
func Open(host *membership.Host, access membership.Access) (*Client, error) {
	chosen := choice{access: access, own: host.Address, learners: host.Learners}
	chosen.among(host.Stores)
	c, err := clientv3.New(clientv3.Config{
		Endpoints: chosen.endpoints(), TLS: access.TLS.Clone(), DialTimeout: connectTime,
		DialKeepAliveTime: 3 * askTime, DialKeepAliveTimeout: askTime, Logger: zap.NewNop(),
		DialOptions: dialOptions(access),
	})
	if err != nil {
		return nil, cnm.E("cluster store client", cnm.Invalid, err)
	}
	return &Client{client: c, choice: chosen, worker: host.Worker, failed: make(map[netip.Addr]time.Time)}, nil
}

func endpoints(stores []netip.AddrPort) (out []string) {
	for _, at := range stores {
		out = append(out, "https://"+at.String())
	}
	return out
}

// Close closes the client's connections.
func (c *Client) Close() {
	c.closeOwn()
	_ = c.client.Close() // no writes are buffered
}

func (c *Client) closeOwn() {
	if c.own != nil {
		_ = c.own.Close() // no writes are buffered
		c.own = nil
	}
}

// leads reports whether this host's etcd member is the leader, and returns its last Raft index. It is called every few
// seconds, so it keeps its connection open to avoid repeated TLS handshakes.
func (c *Client) leads(ctx context.Context, own netip.Addr) (index uint64, is bool) {
	ctx, cancel := context.WithTimeout(ctx, connectTime)
	defer cancel()
	if c.own == nil {
		conn, err := c.client.Dial(endpoints([]netip.AddrPort{netip.AddrPortFrom(own, membership.StorePort)})[0])
		if err != nil {
			return 0, false
		}
		c.own = conn
	}
	s, err := pb.NewMaintenanceClient(c.own).Status(ctx, &pb.StatusRequest{})
	if err != nil {
		c.closeOwn()
	}
	return s.GetRaftIndex(), err == nil && s.Leader == s.Header.MemberId
}

func wrap(op string, err error) error {
	if err == nil {
		return nil
	}
	if s := status.Convert(err); s.Code() == codes.PermissionDenied {
		return cnm.E(op, cnm.Forbidden, errors.New(s.Message()))
	}
	return cnm.E(op, cnm.Unavailable, err)
}

// List returns all etcd members. It needs quorum.
func (c *Client) List(ctx context.Context) ([]Member, error) {
	const op = "list the etcd members"
	ctx, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	answer, err := c.list(ctx)
	if err != nil {
		return nil, wrap(op, err)
	}
	c.Store, c.Generation = answer.Header.ClusterId, answer.generation
	learners := make(map[uint64]time.Time)
	c.choice.learners = nil
	var out []Member
	for _, m := range answer.Members {
		at, err := url.Parse(append(m.PeerURLs, "")[0])
		if err != nil {
			return nil, wrap(op, err)
		}
		address, err := netip.ParseAddr(at.Hostname())
		if err != nil {
			return nil, wrap(op, err)
		}
		if m.IsLearner {
			learners[m.ID] = cmp.Or(c.learners[m.ID], time.Now())
			c.choice.learners = append(c.choice.learners, address)
		}
		out = append(out, Member{ID: m.ID, Address: address, Learner: m.IsLearner, Started: m.Name != "", Since: learners[m.ID]})
	}
	c.learners = learners
	return out, nil
}

// Learn updates a host's Known with the members and the generation from the last call of List.
func (c *Client) Learn(known lineage.Known, listed []Member) lineage.Known {
	if c.Generation == nil { // the list cannot be placed in the cluster's history
		return lineage.Known{}
	}
	stages := make(map[uint64]lineage.Stage)
	for _, m := range listed {
		stages[m.ID] = lineage.Voter
		if m.Learner {
			stages[m.ID] = lineage.Learner
		}
	}
	return known.Learn(*c.Generation, stages)
}

// retryLearner is how long a host remains the last choice for a new etcd member after its learner has failed to become ready.
const retryLearner = time.Hour

// Lead adds, promotes or removes etcd members to match the cluster's hosts, and reports whether a change was needed. It does nothing
// unless this host's member is the leader. caKey says whether this host has the CA key; if so, a learner is promoted only after it has
// fetched the key.
func (c *Client) Lead(ctx context.Context, own netip.Addr, caKey bool, hosts func(context.Context) ([]Host, error)) (changed bool, err error) {
	index, leads := c.leads(ctx, own)
	if !leads {
		return false, nil
	}
	members, err := c.List(ctx)
	if err != nil {
		return false, err
	}
	there, err := hosts(ctx)
	if err != nil {
		return false, err
	}
	for i, m := range members {
		if m.Learner {
			members[i].Ready = m.Started && JudgeLearner(ctx, m.Address, c.choice.access, index, caKey) == nil
			members[i].Overdue = !members[i].Ready && time.Since(m.Since) > membership.LearnerTime
		}
		if members[i].Overdue {
			c.failed[m.Address] = time.Now()
		}
	}
	maps.DeleteFunc(c.failed, func(_ netip.Addr, at time.Time) bool { return time.Since(at) > retryLearner })
	for i, h := range there {
		_, there[i].Failed = c.failed[h.Address]
	}
	todo := plan(members, there, own)
	return len(todo.remove)+len(todo.learn)+len(todo.promote) > 0, c.do(ctx, todo)
}

func (c *Client) do(ctx context.Context, todo change) error {
	ctx, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	for _, id := range todo.remove {
		if err := c.remove(ctx, id); err != nil {
			return err
		}
	}
	for _, address := range todo.learn {
		peer := "https://" + netip.AddrPortFrom(address, membership.PeerPort).String()
		if _, err := c.client.MemberAddAsLearner(ctx, []string{peer}); err != nil {
			return wrap("add host "+address.String()+" as an etcd member", err)
		}
	}
	for _, id := range todo.promote {
		// etcd refuses to promote a learner (a non-voting member) that has not caught up yet. Ignore that error; a
		// later call retries the promotion.
		if _, err := c.client.MemberPromote(ctx, id); err != nil && !errors.Is(err, rpctypes.ErrMemberLearnerNotReady) {
			return wrap("promote an etcd member", err)
		}
	}
	return nil
}

func (c *Client) remove(ctx context.Context, id uint64) error {
	if _, err := c.client.MemberRemove(ctx, id); err != nil && !errors.Is(err, rpctypes.ErrMemberNotFound) {
		return wrap("remove an etcd member", err)
	}
	return nil
}

// Alone reports whether the etcd member at the given address is the only voting member.
func (c *Client) Alone(ctx context.Context, own netip.Addr) (bool, error) {
	members, err := c.List(ctx)
	return err == nil && len(voters(members, own)) == 0, err
}

// voters returns the client endpoints of the voting etcd members, excluding the member at the given address.
func voters(members []Member, own netip.Addr) (out []netip.AddrPort) {
	for _, m := range members {
		if m.Address != own && m.Started && !m.Learner {
			out = append(out, netip.AddrPortFrom(m.Address, membership.StorePort))
		}
	}
	return out
}

// Retire removes the etcd member at the given address. It waits until the remaining members have applied the removal,
// because until then they count the removed member toward quorum.
//
// etcd refuses a removal that would lose quorum, and any removal in the first few seconds after a member starts. Retire
// therefore retries until ctx is done.
func (c *Client) Retire(ctx context.Context, own netip.Addr) error {
	const op = "retire this host's etcd member"
	for {
		members, err := c.List(ctx)
		i := slices.IndexFunc(members, func(m Member) bool { return m.Address == own })
		if err == nil && i < 0 {
			return nil
		}
		if err == nil {
			err = c.canSpare(ctx, members, members[i])
		}
		if err == nil {
			if err = c.remove(ctx, members[i].ID); err == nil {
				c.Use(voters(members, own))
			}
		}
		select {
		case <-ctx.Done():
			return wrap(op, errors.Join(err, context.Cause(ctx)))
		case <-time.After(pause):
		}
	}
}

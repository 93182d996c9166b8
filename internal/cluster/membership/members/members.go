package members

import (
	"context"
	"errors"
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
	"github.com/docker/libnetwork/internal/cnm"
)

// Times of connections, and of a question.
const (
	connectTime = 2 * time.Second
	askTime     = 5 * time.Second
	pause       = 200 * time.Millisecond
)

// Client asks the members of a store about themselves.
type Client struct {
	client *clientv3.Client
	worker bool
	// own is the connection to this host's member; nil until it is needed, and after an error.
	own *grpc.ClientConn
	// Store is the number of the one that was asked last: a store that was begun anew has another one.
	Store uint64
}

// Open returns a client of the members that a host knows. It does not connect yet.
func Open(host *membership.Host, access membership.Access) (*Client, error) {
	c, err := clientv3.New(clientv3.Config{
		Endpoints: endpoints(host.Stores), TLS: access.TLS.Clone(), DialTimeout: connectTime,
		DialKeepAliveTime: 3 * askTime, DialKeepAliveTimeout: askTime, Logger: zap.NewNop(),
		DialOptions: []grpc.DialOption{grpc.WithContextDialer(access.Dial)},
	})
	if err != nil {
		return nil, cnm.E("cluster store client", cnm.Invalid, err)
	}
	return &Client{client: c, worker: host.Worker}, nil
}

func endpoints(stores []netip.AddrPort) (out []string) {
	for _, at := range stores {
		out = append(out, "https://"+at.String())
	}
	return out
}

// Use asks other stores from now on.
func (c *Client) Use(stores []netip.AddrPort) { c.client.SetEndpoints(endpoints(stores)...) }

// Close ends the client.
func (c *Client) Close() {
	c.closeOwn()
	_ = c.client.Close() // nothing is lost
}

func (c *Client) closeOwn() {
	if c.own != nil {
		_ = c.own.Close() // nothing is lost
		c.own = nil
	}
}

// leads reports whether this host's member leads. It is asked every few seconds, so it saves the TLS handshake of status.
func (c *Client) leads(ctx context.Context, own netip.Addr) bool {
	ctx, cancel := context.WithTimeout(ctx, connectTime)
	defer cancel()
	if c.own == nil {
		conn, err := c.client.Dial(endpoints([]netip.AddrPort{netip.AddrPortFrom(own, membership.StorePort)})[0])
		if err != nil {
			return false
		}
		c.own = conn
	}
	s, err := pb.NewMaintenanceClient(c.own).Status(ctx, &pb.StatusRequest{})
	if err != nil {
		c.closeOwn()
	}
	return err == nil && s.Leader == s.Header.MemberId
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

// List returns all members, as the majority has them.
func (c *Client) List(ctx context.Context) ([]Member, error) {
	const op = "list the etcd members"
	ctx, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	answer, err := c.list(ctx)
	if err != nil {
		return nil, wrap(op, err)
	}
	c.Store = answer.Header.ClusterId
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
		out = append(out, Member{ID: m.ID, Address: address, Learner: m.IsLearner, Started: m.Name != ""})
	}
	return out, nil
}

func (c *Client) list(ctx context.Context) (*pb.MemberListResponse, error) {
	if c.worker {
		return listAsWorker(ctx, c.client.ActiveConnection())
	}
	answer, err := c.client.MemberList(ctx)
	return (*pb.MemberListResponse)(answer), err
}

func (c *Client) status(ctx context.Context, of netip.Addr) (*clientv3.StatusResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, connectTime)
	defer cancel()
	return c.client.Status(ctx, endpoints([]netip.AddrPort{netip.AddrPortFrom(of, membership.StorePort)})[0])
}

// Lead changes the list of members as the hosts of the cluster need it, if this host's member leads. It reports whether
// there was something to change.
func (c *Client) Lead(ctx context.Context, own netip.Addr, hosts func(context.Context) ([]Host, error)) (changed bool, err error) {
	if !c.leads(ctx, own) {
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
		if m.Learner && m.Started {
			s, err := c.status(ctx, m.Address)
			members[i].Ready = err == nil && s.RaftAppliedIndex > 0
		}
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
		// One that has not caught up yet is asked again.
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

// Alone reports whether a host's member is the only one that votes.
func (c *Client) Alone(ctx context.Context, own netip.Addr) (bool, error) {
	members, err := c.List(ctx)
	return err == nil && len(voters(members, own)) == 0, err
}

// voters are where the members of other hosts answer.
func voters(members []Member, own netip.Addr) (out []netip.AddrPort) {
	for _, m := range members {
		if m.Address != own && m.Started && !m.Learner {
			out = append(out, netip.AddrPortFrom(m.Address, membership.StorePort))
		}
	}
	return out
}

// Retire removes a host's member, and waits until the others can do without it: before they know that it is gone, they
// count its vote. Members refuse that while they would be too few, also for some seconds after one of them has started.
func (c *Client) Retire(ctx context.Context, own netip.Addr) error {
	const op = "retire this host's etcd member"
	for {
		members, err := c.List(ctx)
		i := slices.IndexFunc(members, func(m Member) bool { return m.Address == own })
		if err == nil && i < 0 {
			return nil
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

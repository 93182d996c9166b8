package members

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/status"

	"github.com/docker/libnetwork/internal/cluster/membership"
	"github.com/docker/libnetwork/internal/cnm"
)

// ListMethod is the gRPC method of dnet-store that lists the etcd members. It has the same request and response types as
// etcd's MemberList. Unlike MemberList, it is open to hosts with the worker role. Older releases, which do not enforce
// roles, lack the method.
const ListMethod = "/dnet.Store/Members"

// answer is one etcd member's result in askEach.
type answer[T any] struct {
	at    netip.AddrPort
	value T
	err   error
}

// askEach calls ask for each member concurrently, each on a new connection. It does not retry a refused connection.
func askEach[T any](ctx context.Context, stores []netip.AddrPort, access membership.Access, ask func(context.Context, *grpc.ClientConn) (T, error)) []answer[T] {
	ctx, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	out := make([]answer[T], len(stores))
	var group sync.WaitGroup
	for i, at := range stores {
		group.Go(func() {
			conn, err := grpc.NewClient("passthrough:///"+at.String(), grpc.WithTransportCredentials(credentials.NewTLS(access.TLS)), grpc.WithContextDialer(access.Dial))
			out[i].at, out[i].err = at, err
			if err == nil {
				out[i].value, out[i].err = ask(ctx, conn)
				_ = conn.Close() // ignore the error: the reply has already been read
			}
		})
	}
	group.Wait()
	return out
}

// listAsWorker lists the members with ListMethod. Like listAsAdministrator, it succeeds only on a member that has
// quorum.
func listAsWorker(ctx context.Context, conn *grpc.ClientConn) (*pb.MemberListResponse, error) {
	out := new(pb.MemberListResponse)
	return out, conn.Invoke(ctx, ListMethod, &pb.MemberListRequest{}, out)
}

func listAsAdministrator(ctx context.Context, conn *grpc.ClientConn) (*pb.MemberListResponse, error) {
	return pb.NewClusterClient(conn).MemberList(ctx, &pb.MemberListRequest{Linearizable: true})
}

// Quorum reports whether any of the given etcd members has quorum. It returns a Forbidden error if a member replies
// that this host was removed from the cluster.
func Quorum(ctx context.Context, stores []netip.AddrPort, access membership.Access) (bool, error) {
	for _, a := range askEach(ctx, stores, access, listAsAdministrator) {
		if a.err == nil || status.Code(a.err) == codes.PermissionDenied {
			return a.err == nil, wrap("", a.err)
		}
	}
	return false, nil
}

// Dismissed reports whether the cluster has dropped this host's etcd member, according to another member that has
// quorum. This happens after a recovery, a restore or a removal. The local etcd data is then stale, even if the local
// member could form a quorum with other dropped members.
func Dismissed(ctx context.Context, host *membership.Host, access membership.Access) bool {
	ctx, cancel := context.WithTimeout(ctx, connectTime)
	defer cancel()
	others := slices.DeleteFunc(slices.Clone(host.Stores), func(at netip.AddrPort) bool { return at.Addr() == host.Address })
	return slices.ContainsFunc(askEach(ctx, others, access, listAsAdministrator), func(a answer[*pb.MemberListResponse]) bool {
		return status.Code(a.err) == codes.PermissionDenied ||
			a.err == nil && !slices.ContainsFunc(a.value.Members, func(m *pb.Member) bool { return m.ID == host.MemberID })
	})
}

// Enforced returns nil if all the given etcd members confirm that they restrict the permissions of worker hosts. It
// returns an error if a member runs an older release or does not answer.
func Enforced(ctx context.Context, stores []netip.AddrPort, access membership.Access) error {
	var old []string
	var silent error
	for _, a := range askEach(ctx, stores, access, listAsWorker) {
		if status.Code(a.err) == codes.Unimplemented {
			old = append(old, a.at.Addr().String())
		} else if a.err != nil {
			silent = cnm.E("", cnm.Unavailable, fmt.Errorf("cannot tell whether the etcd member at %s enforces roles (%s); start that host, or remove it",
				a.at.Addr(), status.Convert(a.err).Message()))
		}
	}
	if len(old) > 0 {
		return cnm.E("", cnm.Forbidden, fmt.Errorf("etcd members older than 0.3.0 would give a worker all rights; upgrade the hosts at %s", strings.Join(old, ", ")))
	}
	return silent
}

// Survey returns the health of each etcd member that the host knows. Survey works even if etcd has lost quorum. On a
// host with the worker role, the result says only whether each member can reach a quorum.
func Survey(ctx context.Context, host *membership.Host, access membership.Access) (out []membership.MemberHealth) {
	ask := func(ctx context.Context, conn *grpc.ClientConn) (*pb.StatusResponse, error) {
		if host.Worker {
			_, err := listAsWorker(ctx, conn)
			return nil, err
		}
		return pb.NewMaintenanceClient(conn).Status(ctx, &pb.StatusRequest{})
	}
	for _, a := range askEach(ctx, host.Stores, access, ask) {
		h := membership.MemberHealth{Address: a.at.Addr(), Size: a.value.GetDbSize(), Quota: a.value.GetDbSizeQuota()}
		if a.err != nil {
			h.Err = errors.New(status.Convert(a.err).Message())
			h.CertificateExpired = strings.Contains(h.Err.Error(), "expired") // gRPC passes a TLS error on only as text
		} else if a.value != nil && a.value.Leader == 0 {
			h.Err = errors.New("it has no leader")
		}
		for _, alarm := range membership.Alarms() {
			if slices.ContainsFunc(a.value.GetErrors(), func(text string) bool { return strings.Contains(text, alarm) }) {
				h.Alarms = append(h.Alarms, alarm)
			}
		}
		out = append(out, h)
	}
	return out
}

package members

import (
	"context"
	"net/netip"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"github.com/docker/libnetwork/internal/cluster/membership"
)

// Dispensable reports whether the cluster has quorum without the member at the given address. A majority of all voting
// members must each confirm it, because the answer of one could rest on that member's vote.
func Dispensable(ctx context.Context, all []Member, own netip.Addr, access membership.Access) bool {
	voting, confirmed := 0, 0
	for _, m := range all {
		if !m.Learner {
			voting++
		}
	}
	for _, a := range judgeEach(ctx, voters(all, own), access) {
		if a.err == nil {
			confirmed++
		}
	}
	return 2*confirmed > voting
}

// Remove removes the etcd member with the given ID. Unlike [Client.Retire], it asks once.
func (c *Client) Remove(ctx context.Context, id uint64) error {
	return c.do(ctx, change{remove: []uint64{id}})
}

// Digest is etcd's hash of its keys and values between two revisions.
type Digest struct {
	Hash                      uint32
	CompactRevision, Revision int64
}

// Outvoted compares the digest of this host's etcd member with the other members' digests. It returns true if two of
// them agree with each other and not with this one. Known is false if the answers do not settle the question.
func Outvoted(ctx context.Context, host *membership.Host, access membership.Access, own Digest) (outvoted, known bool) {
	others := slices.DeleteFunc(slices.Clone(host.Stores), func(at netip.AddrPort) bool { return at.Addr() == host.Address })
	var digests []Digest
	for _, a := range askEach(ctx, others, access, func(ctx context.Context, conn *grpc.ClientConn) (*pb.HashKVResponse, error) {
		return pb.NewMaintenanceClient(conn).HashKV(ctx, &pb.HashKVRequest{Revision: own.Revision})
	}) {
		if a.err == nil {
			digests = append(digests, Digest{a.value.Hash, a.value.CompactRevision, own.Revision})
		}
	}
	return compareDigests(own, digests)
}

func compareDigests(own Digest, others []Digest) (outvoted, known bool) {
	if slices.Contains(others, own) {
		return false, true
	}
	outvoted = len(others) >= 2 && others[0] == others[1] && others[0].CompactRevision == own.CompactRevision
	return outvoted, outvoted
}

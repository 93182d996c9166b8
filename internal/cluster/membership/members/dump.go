package members

import (
	"context"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/docker/libnetwork/internal/cluster/membership/lineage"
	"github.com/docker/libnetwork/internal/datastore/remotestore"
)

// Root is the prefix that the records' keys have in etcd.
const Root = remotestore.DefaultPrefix + "/"

// Dump returns the cluster's history, and its records under the given key prefixes, all at one revision.
func (c *Client) Dump(ctx context.Context, prefixes ...string) (*lineage.Dump, error) {
	const op = "read the cluster's data"
	if _, err := c.List(ctx); err != nil { // this finds a member that works
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	stored, err := c.client.Get(ctx, lineage.HistoryKey)
	if err != nil {
		return nil, wrap(op, err)
	}
	out := &lineage.Dump{History: HistoryIn((*pb.RangeResponse)(stored))}
	for _, prefix := range prefixes {
		found, err := c.client.Get(ctx, Root+prefix, clientv3.WithPrefix(), clientv3.WithRev(out.History.Revision))
		if err != nil {
			return nil, wrap(op, err)
		}
		out.Entries = append(out.Entries, EntriesIn((*pb.RangeResponse)(found))...)
	}
	return out, nil
}

// HistoryIn returns the history in the answer to a read of lineage.HistoryKey.
func HistoryIn(answer *pb.RangeResponse) lineage.History {
	if len(answer.Kvs) == 0 {
		return lineage.History{Revision: answer.Header.Revision}
	}
	return lineage.DecodeHistory(answer.Kvs[0].Value, answer.Kvs[0].ModRevision, answer.Header.Revision)
}

// EntriesIn returns the records in the answer to a read below Root.
func EntriesIn(answer *pb.RangeResponse) (out []lineage.Entry) {
	for _, kv := range answer.Kvs {
		if key := strings.TrimPrefix(string(kv.Key), Root); key != "" { // Root itself marks deletions
			out = append(out, lineage.Entry{Key: key, Value: kv.Value, Created: kv.CreateRevision, Changed: kv.ModRevision})
		}
	}
	return out
}

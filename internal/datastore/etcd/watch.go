package etcd

import (
	"context"
	"crypto/sha256"
	"errors"
	"iter"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/datastore/remotestore"
	"github.com/docker/libnetwork/internal/util/backoff"
)

// Delays before a watch reconnects. watchPause applies after a broken stream. forbiddenPause applies after an error
// that the operator must fix.
const (
	watchPause     = 100 * time.Millisecond
	forbiddenPause = 5 * time.Second
)

// Watch implements cnm.Watcher. Whenever the watch stream breaks, it lists the prefix again and compares the contents
// with the last known ones. Unlike etcd's client, it never resumes at a revision: a server that was restored from a
// backup reuses revision numbers for different changes, and reports no error.
func (s *Store) Watch(ctx context.Context, prefix string) iter.Seq2[[]cnm.StoreChange, error] {
	return func(yield func([]cnm.StoreChange, error) bool) {
		ctx, leave, err := s.gate.Enter(ctx, s.name)
		if err != nil {
			if !errors.Is(err, cnm.Timeout) {
				yield(nil, cnm.Wrap("watch", err))
			}
			return
		}
		defer leave()
		s.checking.Do(func() { s.background.Go(s.checkWhileIdle) })
		w := &watch{store: s, prefix: s.root() + prefix}
		for ctx.Err() == nil {
			goOn, err := w.follow(ctx, func(changes []cnm.StoreChange) bool { return yield(changes, nil) })
			if !goOn {
				return
			}
			if ctx.Err() != nil {
				break
			}
			if err != nil {
				w.current = false
				if !yield(nil, cnm.Wrap("watch", err)) {
					return
				}
			}
			pause := watchPause
			if errors.Is(err, cnm.Forbidden) {
				pause = forbiddenPause
			}
			_ = backoff.Sleep(ctx, pause)
		}
		if errors.Is(context.Cause(ctx), remotestore.ErrClosed) {
			yield(nil, cnm.Wrap("watch", remotestore.Interrupted(ctx, s.name)))
		}
	}
}

// watch holds the state of one call of Watch.
type watch struct {
	store  *Store
	prefix string // includes the store's root prefix
	known  map[string]version
	// cluster is the ID of the etcd cluster from which the entries in watch.known were read. revision is the etcd
	// revision up to which those entries are current.
	cluster  uint64
	revision int64
	// current is true while the watch's consumer is up to date. It is false until the consumer gets its first result, and
	// again after an error. While current is false, the next listing of the prefix is reported to the consumer even if
	// nothing has changed.
	current bool
}

// version identifies one write of a key, by etcd revision and by a hash of the value. The hash is needed because etcd
// reuses revision numbers after it is restored from a backup.
type version struct {
	revision int64
	sum      [sha256.Size]byte
}

func versionOf(entry *mvccpb.KeyValue) version {
	return version{entry.ModRevision, sha256.Sum256(entry.Value)}
}

// follow runs one etcd watch stream. It yields the changes since the last known state, and then each new change until
// the stream breaks. The goOn result is false if yield returned false. If the stream broke and the caller can simply
// open a new one, the error is nil.
func (w *watch) follow(ctx context.Context, yield func([]cnm.StoreChange) bool) (goOn bool, err error) {
	// With WithRequireLeader, an etcd member that loses its leader ends the stream instead of going silent.
	streaming, cancel := context.WithCancel(clientv3.WithRequireLeader(ctx))
	defer cancel()
	var stream pb.Watch_WatchClient
	var listed *clientv3.GetResponse
	err = w.store.ask(ctx, func(attempt context.Context, client *clientv3.Client) (err error) {
		stream, listed, err = w.open(streaming, attempt, client)
		return err
	})
	if err != nil {
		return true, err
	}
	if changes := w.compare(listed); (!w.current || len(changes) > 0) && !yield(changes) {
		return false, nil
	}
	w.current = true
	for {
		response, err := stream.Recv()
		if err != nil {
			if err = rpctypes.Error(err); errors.Is(err, rpctypes.ErrNoLeader) {
				return true, w.store.wrap(err)
			}
			return true, nil
		}
		if response.Canceled { // the revision was compacted
			return true, nil
		}
		if changes := w.changes(response.Events); len(changes) > 0 && !yield(changes) {
			return false, nil
		}
	}
}

// open starts a watch stream and then lists the prefix. The attempt context limits the time for these two steps, while
// ctx limits the lifetime of the stream. The order matters: if the store is restored from a backup after the listing,
// the stream is already open and breaks, which reveals the restore.
func (w *watch) open(ctx, attempt context.Context, client *clientv3.Client) (_ pb.Watch_WatchClient, _ *clientv3.GetResponse, err error) {
	ctx, cancel := context.WithCancel(ctx)
	detach := context.AfterFunc(attempt, cancel)
	defer func() {
		if !detach() && err == nil {
			err = attempt.Err()
		}
		if err != nil {
			cancel()
		}
	}()
	stream, err := pb.NewWatchClient(client.ActiveConnection()).Watch(ctx, grpc.MaxCallRecvMsgSize(math.MaxInt32))
	if err != nil {
		return nil, nil, rpctypes.Error(err)
	}
	create := &pb.WatchCreateRequest{Key: []byte(w.prefix), RangeEnd: []byte(clientv3.GetPrefixRangeEnd(w.prefix))}
	_ = stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: create}}) // Recv reports any error
	created, err := stream.Recv()
	if err != nil {
		return nil, nil, rpctypes.Error(err)
	}
	// List the prefix before checking whether etcd refused the watch. If permission is denied, both requests fail, but
	// only the listing's error has a gRPC code.
	listed, err := client.Get(attempt, w.prefix, clientv3.WithPrefix())
	switch {
	case err != nil:
		return nil, nil, err
	case created.Canceled:
		return nil, nil, cnm.E(w.store.name, cnm.Unavailable, errors.New("the watch was refused: "+created.CancelReason))
	case created.Header.ClusterId != listed.Header.ClusterId || created.Header.Revision > listed.Header.Revision:
		return nil, nil, cnm.E(w.store.name, cnm.Unavailable, errors.New("its servers have different histories; stop those that were not restored"))
	}
	return stream, listed, nil
}

// compare returns the differences between a fresh listing and the last known state, and then makes the listing the
// known state.
func (w *watch) compare(listed *clientv3.GetResponse) []cnm.StoreChange {
	before, header := w.known, listed.Header
	if before != nil && (header.ClusterId != w.cluster || header.Revision < w.revision) {
		w.store.options.Log.Warn("store was restored or replaced; reloading", "store", w.store.name, "prefix", w.prefix)
	}
	w.known, w.cluster, w.revision = make(map[string]version, len(listed.Kvs)), header.ClusterId, header.Revision
	var out []cnm.StoreChange
	for _, entry := range listed.Kvs {
		key := w.key(entry)
		if key == "" {
			continue
		}
		if w.known[key] = versionOf(entry); before[key] != w.known[key] {
			out = append(out, cnm.StoreChange{Key: key, Value: append([]byte{}, entry.Value...)})
		}
	}
	for _, key := range slices.Sorted(maps.Keys(before)) {
		if _, ok := w.known[key]; !ok {
			out = append(out, cnm.StoreChange{Key: key, Deleted: true})
		}
	}
	return out
}

func (w *watch) key(entry *mvccpb.KeyValue) string {
	return strings.TrimPrefix(string(entry.Key), w.store.root())
}

// changes applies watch events to the known state, and returns them as store changes. It skips events that the state
// already includes. This relies on etcd sending all events of one revision in the same batch.
func (w *watch) changes(events []*mvccpb.Event) []cnm.StoreChange {
	var out []cnm.StoreChange
	seen := w.revision
	for _, event := range events {
		key := w.key(event.Kv)
		w.revision = max(w.revision, event.Kv.ModRevision)
		switch {
		case key == "", event.Kv.ModRevision <= seen:
		case event.Type == clientv3.EventTypeDelete:
			delete(w.known, key)
			out = append(out, cnm.StoreChange{Key: key, Deleted: true})
		default:
			w.known[key] = versionOf(event.Kv)
			out = append(out, cnm.StoreChange{Key: key, Value: append([]byte{}, event.Kv.Value...)})
		}
	}
	return out
}

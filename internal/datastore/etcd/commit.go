package etcd

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/codes"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/datastore/remotestore"
)

// Limits of a transaction.
const (
	// serverLimit is the default of etcd's --max-txn-ops: the maximum length of each list of comparisons or operations
	// in a transaction. For a nested transaction, etcd subtracts the length of the parent's longest list from the
	// limit.
	serverLimit = 128
	// ownOperations is the number of operations that a commit adds to the caller's writes: one for the key that records
	// the commit's ID (see slot), and one for the key that marks deletions.
	ownOperations  = 2
	maxComparisons = 100
	maxOperations  = 60
	// maxWrites is the maximum number of writes in one commit, with etcd transactions nested two deep.
	maxWrites = maxOperations * maxOperations
)

// slot is an etcd key in which a commit records its ID, so that the client can find out whether the commit succeeded if
// the response is lost. Concurrent commits use separate slots.
//
// After a lost response, the client reads the key. If the key holds the commit's ID, the commit succeeded. Otherwise
// the client overwrites the key. The commit can then never succeed, because it requires the key's revision to be
// unchanged.
type slot struct {
	key      string
	revision int64 // revision of the key's last change; 0 if the key is missing
}

// slotAge is the age after which a slot is considered abandoned and is deleted. A slot is an etcd key in which a process
// records the ID of its last commit.
const slotAge = 30 * 24 * time.Hour

// maxCommits is the maximum number of concurrent commits per Store. Every concurrent commit needs a separate etcd key
// for its ID (see slot), and these keys stay in etcd until the Store is closed.
const maxCommits = 64

// enter blocks until fewer than maxCommits commits are running, and acquires the s.committing semaphore.
func (s *Store) enter(ctx context.Context) error {
	timeout := time.NewTimer(s.options.Timeout)
	defer timeout.Stop()
	select {
	case s.committing <- struct{}{}:
		return nil
	case <-ctx.Done():
		return remotestore.Interrupted(ctx, s.name)
	case <-timeout.C:
		return cnm.E(s.name, cnm.Unavailable, fmt.Errorf("%d earlier commits are waiting for a response; %s", maxCommits, s.silenceAdvice()))
	}
}

func (s *Store) slotRoot() string { return s.address.Prefix + ".commits/" }

func (s *Store) takeSlot() *slot {
	s.mu.Lock()
	defer s.mu.Unlock()
	if n := len(s.free); n > 0 {
		out := s.free[n-1]
		s.free = s.free[:n-1]
		return out
	}
	s.slots++
	return &slot{key: s.slotRoot() + s.process + "/" + strconv.Itoa(s.slots)}
}

func (s *Store) giveSlot(sl *slot) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.free = append(s.free, sl)
}

// newCommitID returns a unique ID for a commit: random digits followed by the current time. The commit writes the ID to
// an etcd key (see slot). Store.sweep uses the time to recognize abandoned keys.
func newCommitID() string {
	id := make([]byte, 16)
	_, _ = rand.Read(id) // does not fail: see its documentation
	return hex.EncodeToString(id) + " " + strconv.FormatInt(time.Now().Unix(), 10)
}

// commit applies the writes if none of the keys and prefixes read through r has changed since. Otherwise it returns
// remotestore.ErrLost.
func (s *Store) commit(ctx context.Context, r *reader, writes []remotestore.Write) error {
	if len(writes) == 0 {
		return nil // all reads were at one revision, so a read-only update is already consistent
	}
	if len(writes) > maxWrites {
		return cnm.E(s.name, cnm.Exhausted, fmt.Errorf("one transaction cannot write %d keys, but %d", len(writes), maxWrites))
	}
	comparisons := s.comparisons(r)
	if _, room := nesting(len(comparisons) + 1); len(writes) > room {
		comparisons = s.nothingChanged(r)
	}
	_, err := s.commitIf(ctx, transaction{comparisons: comparisons, writes: writes})
	return err
}

// transaction holds the comparisons and operations for one etcd commit. It does not include the comparison and the
// write for the commit ID key (see slot), which Store.send adds.
type transaction struct {
	comparisons []clientv3.Cmp
	writes      []remotestore.Write
	// reads are the operations in the Else branch of the etcd transaction. etcd runs them instead of the writes if a
	// comparison fails.
	reads []clientv3.Op
}

// commitIf applies t's writes if all of t's comparisons hold. Otherwise it returns remotestore.ErrLost together with
// etcd's response, which has the results of t.reads. The returned response is nil if etcd's reply never arrived.
func (s *Store) commitIf(ctx context.Context, t transaction) (*clientv3.TxnResponse, error) {
	if err := s.enter(ctx); err != nil {
		return nil, err
	}
	defer func() { <-s.committing }()
	sl, id := s.takeSlot(), newCommitID()
	response, err := s.send(ctx, sl, id, t)
	made := err == nil && response.Succeeded
	if errors.Is(err, errUnsure) {
		if made, err = s.findOutcome(ctx, sl, id); err != nil { // do not reuse the commit ID key (sl): its state is unknown
			return nil, cnm.E(s.name, cnm.KindOf(err), fmt.Errorf("it is not known whether the change was committed: %w", err))
		}
	}
	s.giveSlot(sl)
	switch {
	case err != nil:
		return nil, err
	case !made && ctx.Err() != nil:
		return nil, remotestore.Interrupted(ctx, s.name)
	case !made && response == nil:
		return nil, errUnanswered
	case !made:
		return response, remotestore.ErrLost
	}
	for _, w := range t.writes {
		s.cache.set(w.Key, w.Value, !w.Delete)
	}
	return nil, nil
}

// errUnanswered is the remotestore.ErrLost of a commit that got no response and was not applied. Do not modify it.
var errUnanswered = fmt.Errorf("%w, or the commit was lost", remotestore.ErrLost)

// errUnsure means that the response to a commit was lost, so its outcome is unknown. Do not modify it.
var errUnsure = errors.New("the answer was lost")

// send makes one attempt to commit a transaction to etcd. The transaction also writes the commit's ID to the key sl.key.
// If the response is lost, that key shows whether the commit succeeded.
func (s *Store) send(ctx context.Context, sl *slot, id string, t transaction) (*clientv3.TxnResponse, error) {
	short, cancel := context.WithTimeout(ctx, s.options.AttemptTimeout())
	defer cancel()
	client, err := s.connect(short)
	if err != nil {
		if ctx.Err() != nil {
			return nil, remotestore.Interrupted(ctx, s.name)
		}
		return nil, s.wrap(err)
	}
	short, giveUp := s.impatient(short)
	defer giveUp()
	comparisons := append(t.comparisons, clientv3.Compare(clientv3.ModRevision(sl.key), "=", sl.revision))
	operations := append(s.operations(t.writes, len(comparisons)), clientv3.OpPut(sl.key, id))
	response, err := client.Txn(short).If(comparisons...).Then(operations...).Else(append(t.reads, clientv3.OpGet(sl.key))...).Commit()
	if err != nil {
		wrapped := s.wrap(err)
		s.judge(client, wrapped)
		if short.Err() != nil || errors.Is(wrapped, cnm.Unavailable) {
			return nil, fmt.Errorf("%w: %w", errUnsure, wrapped)
		}
		return nil, wrapped
	}
	sl.revision = response.Header.Revision
	if !response.Succeeded {
		sl.revision = revisionOf(response.Responses[len(t.reads)].GetResponseRange())
	}
	return response, nil
}

// findOutcome reports whether a commit was applied, after the response to the commit was lost. If the commit was not
// applied, findOutcome also prevents it from being applied later.
func (s *Store) findOutcome(ctx context.Context, sl *slot, id string) (made bool, err error) {
	// The response may have been lost because ctx is done. Keep trying for a short time even then, to learn whether the
	// commit was applied.
	lasting := context.WithoutCancel(ctx)
	if ctx.Err() != nil {
		var cancel context.CancelFunc
		lasting, cancel = context.WithTimeout(lasting, min(s.options.Timeout, outcomeTime))
		defer cancel()
	}
	fence := "fence " + newCommitID()
	rest := s.options
	rest.Timeout -= rest.AttemptTimeout() // subtract the time already spent on the commit itself
	err = rest.Ask(lasting, s.name, func(ctx context.Context) error {
		client, err := s.connect(ctx)
		if err != nil {
			return err
		}
		response, err := client.Txn(ctx).
			If(clientv3.Compare(clientv3.Value(sl.key), "=", id)).
			Then(clientv3.OpGet(sl.key)).
			Else(clientv3.OpTxn(
				[]clientv3.Cmp{clientv3.Compare(clientv3.ModRevision(sl.key), "=", sl.revision)},
				[]clientv3.Op{clientv3.OpPut(sl.key, fence)},
				[]clientv3.Op{clientv3.OpGet(sl.key)},
			)).Commit()
		if err != nil {
			err = s.wrap(err)
			s.judge(client, err)
			return err
		}
		if response.Succeeded {
			made = true
			sl.revision = revisionOf(response.Responses[0].GetResponseRange())
			return nil
		}
		inner := response.Responses[0].GetResponseTxn()
		if inner.Succeeded {
			sl.revision = response.Header.Revision
			return nil
		}
		found := inner.Responses[0].GetResponseRange()
		if len(found.Kvs) == 1 && string(found.Kvs[0].Value) == fence { // an earlier retry overwrote the key, but its response was lost
			sl.revision = found.Kvs[0].ModRevision
			return nil
		}
		// The store was restored from a backup that predates the commit.
		if now := revisionOf(found); now < sl.revision && (now != 0 || response.Header.Revision < sl.revision) {
			sl.revision = now
			return nil
		}
		return cnm.E(s.name, cnm.Internal, fmt.Errorf("key %q: was changed by another program", sl.key))
	})
	return made, err
}

// outcomeTime is how long findOutcome keeps trying after the caller's context is done.
const outcomeTime = time.Second

// comparisons returns the etcd conditions that hold if none of the keys and prefixes read through r has changed.
func (s *Store) comparisons(r *reader) []clientv3.Cmp {
	notSince := func(key string) clientv3.Cmp {
		return clientv3.Compare(clientv3.ModRevision(key), "<", r.revision+1)
	}
	if len(r.keys)+len(r.prefixes) > maxComparisons {
		return s.nothingChanged(r)
	}
	var out []clientv3.Cmp
	for key, revision := range r.keys {
		out = append(out, clientv3.Compare(clientv3.ModRevision(s.root()+key), "=", revision))
	}
	slices.Sort(r.prefixes)
	for _, prefix := range slices.Compact(r.prefixes) {
		out = append(out, notSince(s.root()+prefix).WithPrefix())
	}
	if len(r.prefixes) > 0 {
		out = append(out, notSince(s.root()))
	}
	return out
}

// nothingChanged returns one etcd comparison, which holds if no key in the store has changed since r's revision. A
// commit uses it when comparing each key separately would need too many comparisons.
func (s *Store) nothingChanged(r *reader) []clientv3.Cmp {
	return []clientv3.Cmp{clientv3.Compare(clientv3.ModRevision(s.root()), "<", r.revision+1).WithPrefix()}
}

// nesting returns two limits on the number of writes: the limit for one nested etcd transaction, and the limit for the
// whole commit. Both depend on the number of comparisons in the outer transaction.
func nesting(comparisons int) (each, all int) {
	outer := max(comparisons, maxOperations+ownOperations)
	return serverLimit - outer, (serverLimit - outer) * (outer - ownOperations)
}

// operations converts writes to etcd operations, in nested transactions if there are too many.
func (s *Store) operations(writes []remotestore.Write, comparisons int) []clientv3.Op {
	var out []clientv3.Op
	deletes := false
	for _, w := range writes {
		if w.Delete {
			deletes = true
			out = append(out, clientv3.OpDelete(s.root()+w.Key))
		} else {
			out = append(out, clientv3.OpPut(s.root()+w.Key, string(w.Value)))
		}
	}
	if len(out)+ownOperations > serverLimit {
		var nested []clientv3.Op
		each, _ := nesting(comparisons)
		for part := range slices.Chunk(out, each) {
			nested = append(nested, clientv3.OpTxn(nil, part, nil))
		}
		out = nested
	}
	if deletes {
		out = append(out, clientv3.OpPut(s.root(), ""))
	}
	return out
}

func revisionOf(response interface{ GetKvs() []*mvccpb.KeyValue }) int64 {
	if kvs := response.GetKvs(); len(kvs) > 0 {
		return kvs[0].ModRevision
	}
	return 0
}

// sweepLimit is the maximum number of commit ID keys (see slot) that one call of sweep examines.
const sweepLimit = 1000

// sweep deletes abandoned commit ID keys (see slot). A process leaves such keys behind if it exits without closing its
// store. A key counts as abandoned when its timestamp is older than slotAge.
//
// With a wrong clock, sweep may delete a key that is still in use. A commit that uses the key may then report an
// unknown outcome. The commit never reports a wrong outcome, because it checks the key's revision.
func (s *Store) sweep(ctx context.Context, client *clientv3.Client) {
	response, err := client.Get(ctx, s.slotRoot(), clientv3.WithPrefix(), clientv3.WithLimit(sweepLimit),
		clientv3.WithSort(clientv3.SortByModRevision, clientv3.SortAscend))
	if err != nil {
		return // ignore the error; the request that opened this connection will report it
	}
	for _, entry := range response.Kvs {
		fields := strings.Fields(string(entry.Value))
		if len(fields) == 0 {
			continue
		}
		seconds, err := strconv.ParseInt(fields[len(fields)-1], 10, 64)
		if err != nil || time.Since(time.Unix(seconds, 0)) < slotAge {
			continue
		}
		key := string(entry.Key)
		_, err = client.Txn(ctx).If(clientv3.Compare(clientv3.ModRevision(key), "=", entry.ModRevision)).
			Then(clientv3.OpDelete(key)).Commit()
		if err != nil {
			return
		}
	}
}

// forgetSlots deletes this store's commit ID keys (see slot), except those of commits whose outcome is unknown.
func (s *Store) forgetSlots(client *clientv3.Client) {
	s.mu.Lock()
	free := s.free
	s.free = nil
	s.mu.Unlock()
	ctx, cancel := context.WithTimeout(context.Background(), min(s.options.Timeout, outcomeTime))
	defer cancel()
	for part := range slices.Chunk(free, maxOperations) {
		var deletions []clientv3.Op
		for _, sl := range part {
			if sl.revision != 0 {
				deletions = append(deletions, clientv3.OpDelete(sl.key))
			}
		}
		if len(deletions) == 0 {
			continue
		}
		if _, err := client.Txn(ctx).Then(deletions...).Commit(); code(err) == codes.PermissionDenied {
			return // do not log a denial: this host may have just left the cluster
		} else if err != nil {
			s.options.Log.Info("store: cannot delete this process's keys", "store", s.name, "error", err)
			return
		}
	}
}

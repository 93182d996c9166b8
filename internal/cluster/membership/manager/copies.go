package manager

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/docker/libnetwork/internal/cluster/membership"
	"github.com/docker/libnetwork/internal/cluster/membership/lineage"
	"github.com/docker/libnetwork/internal/cluster/membership/members"
)

// dumpTimeout is how long reading a copy may take.
const dumpTimeout = time.Minute

// copyCache caches the content of set-aside etcd data, which never changes.
type copyCache struct {
	mu       sync.Mutex // guards contents
	contents map[copyID]*lineage.Content
}

// copyID is the key of copyCache. It includes the time of the last write, because an operator may put different data at the same path.
type copyID struct {
	path    membership.Data
	written int64
}

// setAside is [membership.Directory.SetAside], with a line in the log.
func (m *Manager) setAside() (membership.Data, error) {
	kept, err := m.dir.SetAside()
	if kept != "" {
		m.Log.Warn("this host's etcd data is set aside", "copy", string(kept))
	}
	return kept, err
}

// dumpCluster returns the history of the cluster's data, and the records under the given prefixes.
func (m *Manager) dumpCluster(ctx context.Context, prefixes ...string) (*lineage.Dump, error) {
	host, access := m.current.Credentials()
	if host == nil {
		return nil, errOutside
	} else if m.current.Held() != nil {
		return nil, whyHeld(m.current)
	}
	client, err := members.Open(host, access)
	if err != nil {
		return nil, err
	}
	defer client.Close()
	return client.Dump(ctx, prefixes...)
}

func (m *Manager) clusterContent(ctx context.Context) (*lineage.Content, error) {
	dump, err := m.dumpCluster(ctx, lineage.DeclaredPrefixes()...)
	if err != nil {
		return nil, err
	}
	return dump.Content(), nil
}

// dumpData reads a standby backup, or the data of an etcd member that does not run.
func (m *Manager) dumpData(ctx context.Context, data membership.Data) (*lineage.Dump, error) {
	if dump, err := data.SavedDump(); dump != nil || err != nil {
		return dump, err
	}
	return m.Etcd.Dump(ctx, data)
}

func (m *Manager) copyContent(ctx context.Context, kept membership.Data) (*lineage.Content, error) {
	id := copyID{kept, kept.Written().UnixNano()}
	m.copies.mu.Lock()
	content := m.copies.contents[id]
	m.copies.mu.Unlock()
	if content != nil {
		return content, nil
	}
	ctx, cancel := context.WithTimeout(ctx, dumpTimeout)
	defer cancel()
	dump, err := m.dumpData(ctx, kept)
	if err != nil {
		return nil, err
	}
	content = dump.Content()
	m.copies.mu.Lock()
	defer m.copies.mu.Unlock()
	if m.copies.contents == nil || len(m.copies.contents) > membership.MaxCopies { // some of them are gone
		m.copies.contents = make(map[copyID]*lineage.Content)
	}
	m.copies.contents[id] = content
	return content, nil
}

// compareCopies compares each set-aside copy of etcd data with the cluster's data. The cluster function fetches that data, and is called
// at most once.
func (m *Manager) compareCopies(ctx context.Context, cluster func(context.Context) (*lineage.Content, error)) (out []membership.Copy) {
	inForce := sync.OnceValues(func() (*lineage.Content, error) { return cluster(ctx) })
	for _, kept := range m.dir.Copies() {
		c := membership.Copy{Path: kept, Written: kept.Written(), Foreign: !m.dir.SameCluster(kept)}
		if !c.Foreign {
			current, clusterErr := inForce()
			content, err := m.copyContent(ctx, kept)
			if c.Err = cmp.Or(err, clusterErr); c.Err == nil {
				c.Lacking = current.Lacks(content, c.Written, kept.Ordered())
			}
		}
		out = append(out, c)
	}
	return out
}

// worth ranks a copy: 2 if it has changes that the cluster lacks, 1 if it may have some, and 0 if it has none.
func worth(c membership.Copy) int {
	switch {
	case len(c.Lacking) > 0:
		return 2
	case c.Foreign || c.Err != nil:
		return 1
	}
	return 0
}

// surplus returns the copies to discard, so that MaxCopies are left. It first picks copies whose changes the cluster
// has, then copies that cannot be compared, and the oldest among equals. It never picks the newest copy that may have
// changes which the cluster lacks.
func surplus(copies []membership.Copy) []membership.Copy {
	count := max(0, len(copies)-membership.MaxCopies)
	slices.SortStableFunc(copies, func(a, b membership.Copy) int { return a.Written.Compare(b.Written) })
	for i, c := range slices.Backward(copies) {
		if worth(c) > 0 {
			copies = slices.Delete(copies, i, i+1)
			break
		}
	}
	slices.SortStableFunc(copies, func(a, b membership.Copy) int { return cmp.Compare(worth(a), worth(b)) })
	return copies[:count]
}

// pruneCopies discards the copies beyond MaxCopies. It does nothing without quorum, because only the cluster's data
// shows which copies matter.
func (m *Manager) pruneCopies(ctx context.Context) {
	if len(m.dir.Copies()) <= membership.MaxCopies {
		return
	}
	current, err := m.clusterContent(ctx)
	if err != nil {
		return
	}
	copies := m.compareCopies(ctx, func(context.Context) (*lineage.Content, error) { return current, nil })
	for _, c := range surplus(copies) {
		if ctx.Err() == nil && c.Path.Discard() == nil { // the next round tries again
			m.Log.Warn("discarded a copy of etcd data, to keep no more than the limit", "copy", string(c.Path), "changes that the cluster lacks", c.Lacking)
		}
	}
}

// discardSpareCopies runs when this host leaves the cluster. It deletes the set-aside copies of this cluster's data whose changes are all
// in staying, the data that remains in the cluster. If staying is nil, it deletes only copies without a network. It returns the cluster's
// copies that are left.
func (m *Manager) discardSpareCopies(ctx context.Context, staying *lineage.Content) (kept []membership.Data) {
	for _, data := range m.dir.Copies() {
		if !m.dir.SameCluster(data) {
			continue
		}
		content, err := m.copyContent(ctx, data)
		spare := err == nil && !content.HasNetworks()
		if err == nil && staying != nil {
			spare = len(staying.Lacks(content, data.Written(), data.Ordered())) == 0
		}
		if !spare || data.Discard() != nil {
			kept = append(kept, data)
		}
	}
	return kept
}

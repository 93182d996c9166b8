package flows

import (
	"container/list"
	"fmt"
	"net/netip"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
)

const (
	// maxFlows is the maximum number of flows in the table; a flow takes about 1 KB.
	maxFlows = 1 << 13
	// maxOfOne is the maximum number of flows per sender, so that a port scan evicts only the scanner's own flows.
	maxOfOne = maxFlows / 4
	// keepTime is how long a flow outlives its last connection.
	keepTime = LongestRecording
)

// table holds this host's flows. The zero value is empty.
type table struct {
	entries map[key]*entry
	// all lists every entry of the table, ordered by Sequence. The per-sender lists in byOwner have the same order.
	all     list.List
	byOwner map[string]*list.List
	// sequence is the last sequence number given to a flow. It starts from the clock time of the first flow, so that it
	// exceeds any number that a reader got from an earlier daemon process.
	sequence uint64
	// evicted counts the connections in flows that were evicted to make room.
	evicted uint64
	// hasEnded, if not nil, selects the flows that are evicted first when the table is full.
	hasEnded func(*Flow) bool
}

type entry struct {
	Flow
	key            key
	owner          string
	inAll, inOwner *list.Element
	// generation is the commit count (Feature.generation) at which the flow's Policies field was computed.
	generation uint64
}

type key struct {
	from, to   endKey
	protocol   netstate.Protocol
	port       uint16
	recordType string
	verdict    Verdict
	// job is the sandbox ID of a sender with an allow-list. It keeps apart jobs that get the same container ID in turn.
	job string
}

// endKey identifies one end of a flow: a container in a network, a DNS name, or an address.
type endKey struct {
	node, name, network string
	address             netip.Addr
}

func (e End) key() endKey {
	switch {
	case e.Container != nil:
		return endKey{node: e.Container.Node, name: e.Container.ID, network: e.Network}
	case len(e.Names) == 0:
		return endKey{address: e.Address}
	}
	if _, public := cnm.PublicAddress(e.Address); public && !e.Host {
		return endKey{name: e.Names[0]} // identify a public destination by name only: its addresses may change with each lookup
	}
	return endKey{name: e.Names[0], address: e.Address} // keep a private address too: a policy must list it besides the name
}

// add counts one connection of flow f. The argument owner identifies the sender, for the per-sender limit.
func (t *table) add(owner string, f Flow, now time.Time) *entry {
	if t.entries == nil {
		t.entries, t.byOwner, t.sequence = make(map[key]*entry), make(map[string]*list.List), uint64(now.UnixMicro())
	}
	k := key{f.From.key(), f.To.key(), f.Protocol, f.Port, f.RecordType, f.Verdict, ""}
	if c := f.From.Container; c != nil && c.isConfined {
		k.job = c.sandboxID
	}
	e := t.entries[k]
	if e == nil {
		t.makeRoom(owner)
		if t.byOwner[owner] == nil {
			t.byOwner[owner] = list.New()
		}
		e = &entry{Flow: f, key: k, owner: owner}
		t.entries[k], e.First = e, now
		e.inAll, e.inOwner = t.all.PushBack(e), t.byOwner[owner].PushBack(e)
	}
	t.all.MoveToBack(e.inAll)
	t.byOwner[e.owner].MoveToBack(e.inOwner)
	t.sequence++
	e.From, e.To, e.Last, e.Sequence = f.From, f.To, now, t.sequence
	e.Count++
	return e
}

// describe updates a container's name and labels in all recorded flows, by replacing the description "was" with "is".
// Call it once the runtime has reported them. Flows that were dropped or audited before then name no policies yet, so
// describe asks the "policies" callback which egress policies were responsible.
//
// describe does nothing if the container has meanwhile left all its networks, or all its multi-host networks. With the
// new description, filters would no longer match the container's flows.
func (t *table) describe(was, is *Container, policies func(*Container, Verdict) []string) {
	if (was.shared && !is.shared) || len(is.memberships) == 0 {
		return
	}
	var own []*entry
	for at := t.all.Front(); at != nil; at = at.Next() {
		if e := at.Value.(*entry); e.owner == was.ID || e.To.Container == was {
			own = append(own, e)
		}
	}
	for _, e := range own {
		for _, end := range []*End{&e.From, &e.To} {
			if end.Container == was {
				end.Container = is
			}
		}
		if e.From.Container == is && e.Verdict != Allowed && len(e.Policies) == 0 {
			e.Policies = policies(is, e.Verdict)
		}
		t.sequence++ // give the flow a new number, so that readers whose filter skipped it check it again
		e.Sequence = t.sequence
		t.all.MoveToBack(e.inAll)
	}
}

// makeRoom evicts the sender's oldest flow if that sender has reached its limit. Otherwise, if the table is full, it
// evicts the oldest flow of a job that has ended, or else from the sender with the most flows.
func (t *table) makeRoom(owner string) {
	from := t.byOwner[owner]
	if from == nil || from.Len() < maxOfOne {
		if t.all.Len() < maxFlows {
			return
		}
		for at := t.all.Front(); at != nil && t.hasEnded != nil; at = at.Next() {
			if e := at.Value.(*entry); t.hasEnded(&e.Flow) {
				t.remove(e)
				return
			}
		}
		for _, other := range t.byOwner {
			if from == nil || other.Len() > from.Len() {
				from = other
			}
		}
	}
	oldest := from.Front().Value.(*entry)
	t.evicted += oldest.Count
	t.remove(oldest)
}

func (t *table) remove(e *entry) {
	delete(t.entries, e.key)
	t.all.Remove(e.inAll)
	own := t.byOwner[e.owner]
	own.Remove(e.inOwner)
	if own.Len() == 0 {
		delete(t.byOwner, e.owner)
	}
}

// after returns the flows that changed after the given sequence number, oldest change first. It includes only flows for
// which the "wanted" callback returns true, and returns at most one page of them.
func (t *table) after(sequence uint64, now time.Time, wanted func(*Flow) bool) (out []Flow) {
	for t.all.Len() > 0 && now.Sub(t.all.Front().Value.(*entry).Last) > keepTime {
		t.remove(t.all.Front().Value.(*entry))
	}
	var first *list.Element
	for at := t.all.Back(); at != nil && at.Value.(*entry).Sequence > sequence; at = at.Prev() {
		first = at
	}
	for at := first; at != nil && len(out) < page; at = at.Next() {
		if f := &at.Value.(*entry).Flow; wanted(f) {
			out = append(out, *f)
		}
	}
	return out
}

// Identity returns a key for this end of a flow that is the same on all hosts.
func (e End) Identity() string {
	k := e.key()
	return fmt.Sprintf("%q %q %q %s", k.node, k.name, k.network, k.address)
}

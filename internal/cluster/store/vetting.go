package store

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cluster/record"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/ipams/shared"
)

// vetting holds the state for validating other hosts' records. A record takes effect only after it passes the checks of
// package record.
type vetting struct {
	// admissions holds the records that admit hosts to the built-in etcd with a role, by host ID. A cluster with an
	// external store has no such records, and therefore no workers.
	admissions map[string]record.Admission
	roles      roles
	// administrators records, by host ID, whether the host was last admitted to the cluster as an administrator. The
	// entry stays even after the host's admission record is deleted.
	administrators map[string]bool
	// evidence holds the raw records that endpoints are validated against, by store key. It always has the host records.
	// Once the cluster has a worker, it also has the address pools, address claims and name claims.
	evidence map[string][]byte
	// refused has the latest version of each record that failed its check, by key.
	refused map[string]*refusal
	// reads maps an endpoint's store key to the keys that its validation read.
	reads map[string][]string
	// readers maps each store key to the keys of the endpoints whose validation read it. When a key changes, only those
	// endpoints are validated again.
	readers map[string]map[string]bool
	// admissionsRead, hostsRead, networksRead and claimsRead each fire once the named kind of record has been read from
	// the store. claimsNeeded fires the first time that validating an endpoint needs the name and address claims.
	admissionsRead, hostsRead, networksRead, claimsRead, claimsNeeded milestone
}

// milestone is a one-time event that goroutines can wait for.
type milestone struct {
	done chan struct{}
	pass func()
}

func newMilestone() milestone {
	done := make(chan struct{})
	return milestone{done, sync.OnceFunc(func() { close(done) })}
}

// await waits for the event. It returns false if ctx is done first.
func (m milestone) await(ctx context.Context) bool {
	select {
	case <-m.done:
		return true
	case <-ctx.Done():
		return false
	}
}

func newVetting() vetting {
	return vetting{
		admissions: make(map[string]record.Admission), administrators: make(map[string]bool), evidence: make(map[string][]byte),
		refused: make(map[string]*refusal), reads: make(map[string][]string), readers: make(map[string]map[string]bool),
		admissionsRead: newMilestone(), hostsRead: newMilestone(), networksRead: newMilestone(), claimsRead: newMilestone(), claimsNeeded: newMilestone(),
	}
}

// refusal is a record that failed its check, and the reason.
type refusal struct {
	node, name string
	err        error
	// place is the refused endpoint record, decoded, and value is its raw JSON. They are kept so that the record can be
	// validated again later. Both are nil if the record could not be decoded.
	place *cluster.RemoteEndpoint
	value []byte
}

// Ignored describes another host's record that this host ignores because it is unreadable or invalid.
type Ignored struct {
	// Node is the ID of the record's host. NetworkID and Name are set only for an endpoint record.
	Key, Node, NetworkID, Name string
	Err                        error
}

// Ignored returns the records that cannot be read or have failed their check, sorted by key.
func (t *Table) Ignored() (out []Ignored) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for key, r := range t.refused {
		one := Ignored{Key: key, Node: r.node, Name: r.name, Err: r.err}
		if strings.HasPrefix(key, keyEndpoint) {
			one.NetworkID = networkOf(key)
		}
		out = append(out, one)
	}
	slices.SortFunc(out, func(a, b Ignored) int { return strings.Compare(a.Key, b.Key) })
	return out
}

// refuse records that a record failed its check, and logs the reason if it is new. The caller holds mu.
func (t *Table) refuse(key string, r *refusal) {
	if was := t.refused[key]; !isUnconfirmed(r.err) && (was == nil || was.err.Error() != r.err.Error()) {
		t.log.Warn("ignoring a record of another host", "key", key, "host", r.node, "error", r.err)
	}
	t.refused[key] = r
}

// hasRefused reports whether the latest record that this host has seen at a key failed its check.
func (t *Table) hasRefused(key string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.refused[key] != nil
}

func isUnconfirmed(err error) bool {
	var unconfirmed *record.UnconfirmedError
	return errors.As(err, &unconfirmed)
}

// restricted reports whether a host lacks administrator permissions: it is a worker, or has no admission record while
// other hosts do. The second case matters because a worker can delete its admission record and leave its other records
// behind.
func restricted(admissions map[string]record.Admission, node string) bool {
	a, admitted := admissions[node]
	return a.Worker || (!admitted && len(admissions) > 0)
}

// vettedHosts returns the other hosts. It drops a worker's WireGuard key if an administrator host has the same key,
// since the worker could otherwise redirect that host's packets. The caller holds mu.
func (t *Table) vettedHosts() []cluster.Host {
	out := slices.AppendSeq(make([]cluster.Host, 0, len(t.others)), maps.Values(t.others))
	isWorker := func(h cluster.Host) bool { return restricted(t.admissions, h.ID) }
	if !slices.ContainsFunc(out, isWorker) {
		return out
	}
	taken := make(map[cluster.PublicKey]bool, len(out))
	for _, h := range out {
		for _, p := range h.Keys {
			taken[p.Key] = taken[p.Key] || !isWorker(h)
		}
	}
	isTaken := func(p cluster.Peer) bool { return taken[p.Key] }
	for i, h := range out {
		if isWorker(h) && slices.ContainsFunc(h.Keys, isTaken) {
			out[i].Keys = slices.DeleteFunc(slices.Clone(h.Keys), isTaken)
		}
	}
	return out
}

// inquiry gives the validation of an endpoint record access to the local copy of the cluster store, and notes which keys
// it reads. It implements record.State. The caller holds the table's mu.
type inquiry struct {
	t    *Table
	keys []string
	// claims is true if the validation read a name reservation, an address reservation or a host record. A valid
	// endpoint record needs to be validated again later only if claims is true.
	claims bool
}

// Network implements record.State. It returns the network's record from the cluster store. It returns this host's own
// copy instead if the store has not answered yet, or if the stored record's format is too new to read.
func (q *inquiry) Network(id string) *cnm.Network {
	q.keys = append(q.keys, keyNetwork+id)
	if n := q.t.networks[id]; n != nil {
		return n
	}
	return q.t.local.Core.View().Network(id)
}

// Get implements record.State. It returns the cached value at key, and starts the watch of name and address claims if
// necessary.
func (q *inquiry) Get(key string) []byte {
	q.t.claimsNeeded.pass()
	q.keys, q.claims = append(q.keys, key), true
	return q.t.evidence[key]
}

// Worker implements record.State. It reports whether a host lacks administrator permissions.
func (q *inquiry) Worker(node string) bool {
	q.keys = append(q.keys, cluster.Admissions+node)
	return restricted(q.t.admissions, node)
}

// Contested implements record.State. It reports whether the table has another host's endpoint at the address.
func (q *inquiry) Contested(networkID string, address netip.Addr, node string) bool {
	return slices.ContainsFunc(q.t.holders[located{networkID, address}], func(p *cluster.RemoteEndpoint) bool { return p.Node != node })
}

// offer validates a new version of an endpoint record from the cluster store, and puts it into effect if it is valid. A
// version that cannot be decoded leaves the previous one in effect. The caller holds mu.
func (t *Table) offer(key string, value []byte, u *update) {
	p, err := record.Decode[cluster.RemoteEndpoint](value)
	was := t.placeAt(key)
	switch {
	case err != nil && was != nil && was.Node == t.Node:
		t.admit(key, nil, nil, u) // this host's own record is unreadable; drop it so that Compare writes it again
	case err != nil:
		outline := record.Outline(key, value)
		t.refuse(key, &refusal{node: outline.Node, name: outline.Name, err: err})
	default:
		t.judge(key, &refusal{node: p.Node, name: p.Name, place: p, value: value}, u)
	}
}

// judge validates the endpoint record at key. The "waiting" parameter is a newer version of the record that has not
// taken effect yet, or nil. If the newer version is valid, it replaces the current version. If it lacks only a name or
// address reservation, which may still arrive, the current version stays. If it is invalid for another reason, the
// current version is removed. A current version that stays is validated again. The caller holds mu.
func (t *Table) judge(key string, waiting *refusal, u *update) {
	q, was := &inquiry{t: t}, t.placeAt(key)
	check := func(p *cluster.RemoteEndpoint) error {
		if p.Node == t.Node {
			return nil // skip validation: Compare corrects this host's own records
		}
		return record.CheckEndpoint(q, key, p, was)
	}
	keep := was != nil
	if waiting != nil && waiting.place != nil {
		err := check(waiting.place)
		if err == nil {
			delete(t.refused, key)
			t.admit(key, waiting.place, waiting.value, u)
			t.judgeHolders(waiting.place, u)
			return
		}
		t.refuse(key, &refusal{waiting.node, waiting.name, err, waiting.place, waiting.value})
		keep = keep && isUnconfirmed(err)
	}
	if keep {
		err := check(was)
		if keep = err == nil; !keep && waiting == nil {
			value, _ := json.Marshal(was) // cannot fail: it was decoded from JSON
			t.refuse(key, &refusal{was.Node, was.Name, err, was, value})
		}
	}
	if was != nil && !keep {
		t.admit(key, nil, nil, u)
	}
	if t.refused[key] == nil && !q.claims {
		q.keys = nil
	}
	t.dependOn(key, q.keys)
}

// judgeHolders resolves address conflicts after the endpoint p has been accepted. If endpoints on other hosts share an
// address with p, it validates p and those endpoints again. The address's reservation in the cluster store decides
// which endpoint is valid. A service is always validated again, to check the reservation of its name. The caller holds
// mu.
func (t *Table) judgeHolders(p *cluster.RemoteEndpoint, u *update) {
	keys := []string{t.keys[p]}
	for _, address := range p.Addresses {
		for _, other := range t.holders[located{p.NetworkID, address}] {
			if other.Node != p.Node {
				keys = append(keys, t.keys[other])
			}
		}
	}
	t.dependOn(keys[0], nil)
	if len(keys) == 1 && !p.Service {
		return
	}
	for _, key := range keys {
		t.judge(key, t.refused[key], u)
	}
}

// dependOn sets the keys whose change triggers a recheck of the endpoint at key.
func (v *vetting) dependOn(key string, reads []string) {
	for _, read := range v.reads[key] {
		delete(v.readers[read], key)
		if len(v.readers[read]) == 0 {
			delete(v.readers, read)
		}
	}
	delete(v.reads, key)
	if len(reads) > 0 {
		v.reads[key] = reads
	}
	for _, read := range reads {
		if v.readers[read] == nil {
			v.readers[read] = make(map[string]bool)
		}
		v.readers[read][key] = true
	}
}

// reconsider rechecks the endpoints whose checks read one of the changed keys. The table must already have applied the
// changes.
func (t *Table) reconsider(changes []cnm.StoreChange) {
	t.mu.Lock()
	var keys []string
	for _, change := range changes {
		for key := range t.readers[change.Key] {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	u := newUpdate(t.dirty)
	for _, key := range slices.Compact(keys) {
		t.judge(key, t.refused[key], u)
	}
	t.mu.Unlock()
	if u.changed {
		t.announce(u)
	}
}

// noteAdmissions updates the roles of the hosts.
func (t *Table) noteAdmissions(_ bool, changes []cnm.StoreChange) {
	t.mu.Lock()
	for _, change := range changes {
		id := strings.TrimPrefix(change.Key, cluster.Admissions)
		delete(t.admissions, id)
		if change.Deleted {
			continue
		}
		t.admissions[id], _ = record.DecodeAdmission(change.Value) // even on a version error, the role is decoded
		t.administrators[id] = !t.admissions[id].Worker
		if t.admissions[id].Worker && id != t.Node {
			t.claimsNeeded.pass()
		}
	}
	changed := t.updateRoles()
	t.mu.Unlock()
	if changed {
		notify(t.unsaved)
		t.local.HostsChanged()
	}
	t.reconsider(changes)
	t.admissionsRead.pass()
}

// noteEvidence updates the cached host, pool and claim records that endpoints are validated against, and revalidates
// the affected endpoints.
func (t *Table) noteEvidence(changes []cnm.StoreChange) {
	t.mu.Lock()
	for _, change := range changes {
		delete(t.evidence, change.Key)
		if !change.Deleted {
			t.evidence[change.Key] = change.Value
		}
	}
	t.mu.Unlock()
	t.reconsider(changes)
}

// followClaims watches the records that reserve addresses and names (claims) in the cluster store. Only workers'
// endpoints are validated against claims, so the watch starts on first need. A cluster without workers thus avoids the
// watch's traffic.
func (t *Table) followClaims(ctx context.Context) {
	if !t.claimsNeeded.await(ctx) {
		return
	}
	var group, unread sync.WaitGroup
	defer group.Wait()
	for _, prefix := range []string{shared.Keys, record.Names} {
		unread.Add(1)
		group.Go(func() {
			read := sync.OnceFunc(unread.Done)
			defer read()
			t.watch(ctx, prefix, func(_ bool, changes []cnm.StoreChange) { t.noteEvidence(changes); read() })
		})
	}
	unread.Wait()
	t.claimsRead.pass()
}

// followEndpoints watches the endpoint records in the cluster store. It first waits until the records needed to validate
// endpoints have been read. During that wait, the endpoints loaded from disk stay in effect.
func (t *Table) followEndpoints(ctx context.Context) {
	if !t.admissionsRead.await(ctx) {
		return
	}
	select {
	case <-t.claimsNeeded.done:
		if !t.claimsRead.await(ctx) || !t.hostsRead.await(ctx) || !t.networksRead.await(ctx) {
			return
		}
	default:
	}
	t.watch(ctx, keyEndpoints, t.note)
}

// checkHandOver validates a worker's service record before the service is transferred to another host. After the
// transfer the record belongs to the new host, and may then be trusted without validation. checkHandOver reads from tx,
// because this host's copy of the store may be out of date.
func (t *Table) checkHandOver(tx cnm.Tx, p *storedPlace) error {
	if trusted, err := t.trusts(tx, p.Node); trusted || err != nil {
		return err
	}

	var readErr error // the first error of Read, which cannot return one
	snapshot := &record.Snapshot{Read: func(key string) []byte {
		value, err := get(tx, key)
		readErr = cmp.Or(readErr, err)
		return value
	}}

	violation := record.CheckEndpoint(snapshot, p.key, &p.RemoteEndpoint, nil)
	if readErr != nil {
		return readErr // the check has seen incomplete data
	}
	if violation != nil {
		return cnm.E("", cnm.Invalid, violation)
	}
	return nil
}

// trusts reports whether a host is this one or an administrator, or was an administrator until its removal.
func (t *Table) trusts(tx cnm.Tx, node string) (bool, error) {
	t.mu.Lock()
	trusted := node == t.Node || t.administrators[node]
	t.mu.Unlock()
	if trusted {
		return true, nil
	}

	entries, err := tx.List(cluster.Admissions)
	if err != nil {
		return false, err
	}
	admissions := make(map[string]record.Admission)
	for _, entry := range entries {
		admissions[idOf(entry.Key)], _ = record.DecodeAdmission(entry.Value) // even on a version error, the role is decoded
	}
	return !restricted(admissions, node), nil
}

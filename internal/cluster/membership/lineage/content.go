package lineage

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cluster/record"
	"github.com/docker/libnetwork/internal/cnm"
)

// RestoredKey is the record that a restore writes last.
const RestoredKey = "global/restored"

// Entry is a record, with the etcd revisions at which it was created and last changed.
type Entry struct {
	Key     string `json:"key"`
	Value   []byte `json:"value"`
	Created int64  `json:"created"`
	Changed int64  `json:"changed"`
}

// Dump holds the records and the history read from one copy of the etcd data.
type Dump struct {
	History History `json:"history"`
	Entries []Entry `json:"entries"`
	// RemovedMembers are the IDs of the etcd members whose removal this copy has committed. Only a dump of an etcd
	// member's files has them.
	RemovedMembers []uint64 `json:"removedMembers,omitempty"`
}

// DeclaredPrefixes returns the key prefixes that [Dump.Content] reads.
func DeclaredPrefixes() []string {
	return []string{record.Networks, record.Endpoints, cluster.Admissions, RestoredKey}
}

// Content holds the declarations in one copy of the data: networks, services, policies and hosts. Containers are left
// out, because their hosts publish them again.
type Content struct {
	history History
	// items are keyed by kind and name, so that a change which was repeated by hand counts as present.
	items map[string]item
	// restored is the revision at which the last restore ended, or 0.
	restored int64
}

type item struct {
	value            string
	created, changed int64
	// born is when the item was created. It is zero for a host.
	born time.Time
	// network is set only for a policy, and is the key of its network's item. A policy is stored in the network's record, and so shares
	// that record's revisions.
	network string
}

// Content returns the declarations in d. It skips records that this release cannot read.
func (d Dump) Content() *Content {
	c := &Content{history: d.History, items: make(map[string]item)}
	networks := make(map[string]string)
	for _, e := range d.Entries {
		switch {
		case e.Key == RestoredKey:
			c.restored = e.Changed
		case strings.HasPrefix(e.Key, cluster.Admissions):
			if a, err := record.DecodeAdmission(e.Value); err == nil {
				c.items["host "+a.Name+" at "+a.Address.String()] = item{created: e.Created, changed: e.Changed}
			}
		case strings.HasPrefix(e.Key, record.Networks):
			if n, err := record.Decode[cnm.Network](e.Value); err == nil {
				networks[n.ID] = n.Name
				c.addNetwork(e, n)
			}
		}
	}
	for _, e := range d.Entries {
		if !strings.HasPrefix(e.Key, record.Endpoints) || !bytes.Contains(e.Value, []byte(`"service"`)) { // most are containers
			continue
		}
		if p, err := record.Decode[cluster.RemoteEndpoint](e.Value); err == nil && p.Service && !p.Implied {
			declared := cluster.RemoteEndpoint{Names: p.Names, IngressPorts: p.Ports(), ServiceOptions: p.ServiceOptions, Labels: p.Declared.Labels}
			c.items["service "+p.Name+"."+networks[p.NetworkID]] = item{value: encode(declared), created: e.Created, changed: e.Changed, born: p.Declared.Created}
		}
	}
	return c
}

func (c *Content) addNetwork(e Entry, n *cnm.Network) {
	name := "network " + n.Name
	declared := cnm.Network{Driver: n.Driver, Labels: n.Labels, Options: n.Options, Internal: n.Internal, EnableIPv6: n.EnableIPv6, HostAccess: n.HostAccess}
	c.items[name] = item{value: encode(declared), created: e.Created, changed: e.Changed, born: n.Created}
	for _, p := range n.Policies {
		born := p.Created
		p.Created, p.Number, p.Source = time.Time{}, 0, ""
		c.items["policy "+p.Name+"."+n.Name] = item{value: encode(p), created: e.Created, changed: e.Changed, network: name, born: born}
	}
}

func encode[R cnm.Network | cnm.Policy | cluster.RemoteEndpoint](r R) string {
	text, _ := json.Marshal(r) // it was decoded from JSON
	return string(text)
}

// Newest returns when the newest network, service or policy was created.
func (c *Content) Newest() (newest time.Time) {
	for _, one := range c.items {
		if one.born.After(newest) {
			newest = one.born
		}
	}
	return newest
}

// HasNetworks reports whether c contains at least one network.
func (c *Content) HasNetworks() bool {
	for name := range c.items {
		if strings.HasPrefix(name, "network ") {
			return true
		}
	}
	return false
}

// Lacks returns the sorted names of the changes that are in kept but not in c, such as "network shop" or "the removal of network shop".
// It returns none if kept is merely an older state of c. written is the time of kept's last write. ordered is false if the histories are
// unreliable, because a release that records no history may have recovered the cluster. If the fork point is unknown, Lacks returns every
// difference that could be a change in kept.
func (c *Content) Lacks(kept *Content, written time.Time, ordered bool) (out []string) {
	ofKept, own, shared := part(kept.history, c.history)
	// A record of the copy counts as a change if it was written after the revision "since". A record that only c has
	// counts as a removal if it existed before the fork: it was created by the revision "until" and by the time
	// "newest". The time is needed because a policy has no revision of its own, and a restore gives all records the
	// same revision.
	since, until, newest := int64(0), kept.history.Revision, written
	if ordered && shared {
		if ofKept.within(own) {
			return nil
		}
		until = min(ofKept.end, own.end)
		if !ofKept.renumbered() {
			since = until
		}
		for _, side := range []branch{ofKept, own} {
			if side.end == until && len(side.later) > 0 {
				newest = side.later[0].Newest
			}
		}
	}
	if own.renumbered() {
		until = c.restored
	}
	for name, there := range kept.items {
		if here, has := c.items[name]; there.changed > since && (!has || here.value != there.value) {
			out = append(out, name)
		}
	}
	for name, here := range c.items {
		if _, has := kept.items[name]; has || here.created > until || here.born.After(newest) {
			continue
		}
		if network, has := kept.items[here.network]; here.network == "" || (has && network.changed > since) {
			out = append(out, "the removal of "+name)
		}
	}
	slices.Sort(out)
	return out
}

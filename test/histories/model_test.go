package histories

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
)

// set is a set of hosts, by number, or of markers.
type set[T comparable] map[T]bool

func setOf[T comparable](items ...T) set[T] {
	s := make(set[T])
	for _, item := range items {
		s[item] = true
	}
	return s
}

// change is a command that changes a policy or a service. If it was not acknowledged, it may have taken effect, but is
// allowed to be lost.
type change struct {
	// object is the name that doctor uses, such as "policy mark001.app".
	object string
	// value is the marker that the object has after the change; empty for a removal.
	value string
	// marker is a unique text whose presence in a database shows that it has the change. A removal leaves no text, so it
	// uses the marker of the next change.
	marker       string
	acknowledged bool
	// keepers are the members whose data must keep the change in effect. It is nil once a step of the history has allowed
	// their data to be replaced.
	keepers set[int]
}

// String returns the change as doctor lists it.
func (c *change) String() string {
	if c.value == "" {
		return "the removal of " + c.object
	}
	return c.object
}

// model tracks which disks must hold which changes. Only a step of the history, such as a wipe, may remove a change from a
// disk.
type model struct {
	changes []*change
	// disks has the markers that each host has stored, whether in use or set aside.
	disks map[int]set[string]
	// reverted are the hosts that have gone back to a snapshot.
	reverted set[int]
	// founders has an entry for each host that has recovered or restored the cluster. The value is false once that host has
	// lost the resulting data.
	founders map[int]bool
	// quorum are the members that stored the last change, and have not been disturbed since.
	quorum set[int]
	// majority is the number of members that make a quorum.
	majority int
}

func newModel(hosts int) *model {
	m := &model{disks: make(map[int]set[string]), reverted: make(set[int]), founders: make(map[int]bool), majority: 2}
	if hosts < 3 {
		m.majority = 1
	}
	return m
}

// observe records the markers in a host's etcd data, both in its live data and in its copies.
func (m *model) observe(host int, votes bool, inUse, aside set[string]) {
	if m.disks[host] == nil {
		m.disks[host] = make(set[string])
	}
	maps.Copy(m.disks[host], inUse)
	maps.Copy(m.disks[host], aside)
	for _, c := range m.changes {
		if c.keepers != nil && votes && inUse[c.marker] {
			c.keepers[host] = true
		}
	}
}

// acknowledge records that the given members have stored a change. The change may still be rolled back if all of them are
// reverted, or if a recovery or a restore creates a cluster without them.
func (m *model) acknowledge(c *change, members set[int]) {
	c.acknowledged = true
	sound := false
	for host := range members {
		sound = sound || !m.reverted[host]
	}
	for host, intact := range m.founders {
		sound = sound && intact && members[host]
	}
	if sound {
		c.keepers, m.quorum = maps.Clone(members), maps.Clone(members)
	}
}

// disturb notes that a host stops, or is cut off.
func (m *model) disturb(host int) { delete(m.quorum, host) }

// hasQuorum reports whether the cluster is certain to have quorum.
func (m *model) hasQuorum() bool { return len(m.quorum) >= m.majority }

// dismiss records that the operator has deliberately taken a member's data out of use, except for the given markers.
func (m *model) dismiss(host int, except set[string]) {
	m.disturb(host)
	if m.founders[host] {
		m.founders[host] = false
	}
	for _, c := range m.changes {
		if c.keepers[host] && !except[c.marker] {
			delete(c.keepers, host)
			if len(c.keepers) < 2 {
				c.keepers = nil
			}
		}
	}
}

// remove records that a host was removed from the cluster. The remaining hosts may then have only one etcd member.
func (m *model) remove(host int) {
	m.dismiss(host, nil)
	m.quorum = nil
}

func (m *model) wipe(host int) {
	m.dismiss(host, nil)
	delete(m.disks, host)
	delete(m.reverted, host)
}

// image holds the markers in a snapshot: all of them, and the ones in its live etcd data.
type image struct{ all, inUse set[string] }

func (m *model) revert(host int, to image) {
	m.dismiss(host, to.inUse)
	m.disks[host], m.reverted[host] = maps.Clone(to.all), true
}

// takeOver records a recovery or a restore, which may roll changes back because these commands warn about that. inUse holds
// the markers in the host's live data afterwards.
func (m *model) takeOver(host int, inUse set[string]) {
	m.founders[host], m.quorum = true, nil
	for _, c := range m.changes {
		if c.keepers != nil && inUse[c.marker] {
			c.keepers = setOf(host)
		} else {
			c.keepers = nil
		}
	}
}

// holders returns the hosts whose disks must still hold a change.
func (m *model) holders(c *change) []int {
	hosts := slices.Sorted(maps.Keys(m.disks))
	return slices.DeleteFunc(hosts, func(host int) bool { return !c.acknowledged || !m.disks[host][c.marker] })
}

// judge returns a message for each change that the cluster has wrongly lost or undone. inForce maps each object to its current value.
// reported holds the changes that "dnet doctor" finds in etcd data that hosts have set aside. A change does not count as lost if a later
// change of the same object has replaced it.
func (m *model) judge(inForce map[string]string, reported set[string]) (violations []string) {
	for i, c := range m.changes {
		applied, listed := false, false
		for _, later := range m.changes[i:] {
			if later.object == c.object {
				applied = applied || inForce[c.object] == later.value
				listed = listed || reported[later.String()]
			}
		}
		switch holders := m.holders(c); {
		case applied:
		case len(holders) > 0 && !listed:
			violations = append(violations, fmt.Sprintf("lost: %s (%s) is neither in force nor reported, and hosts %v had it", c, c.marker, holders))
		case c.keepers != nil:
			violations = append(violations, fmt.Sprintf("displaced: %s (%s) is not in force, and no command warned members %v",
				c, c.marker, slices.Sorted(maps.Keys(c.keepers))))
		}
	}
	return violations
}

func TestModel(t *testing.T) {
	const object = "policy a.app"
	before := image{setOf("a"), setOf("a")}
	for name, test := range map[string]struct {
		history  func(*model)
		reported bool
		want     string
	}{
		"nothing happens":    {func(*model) {}, false, "lost"},
		"one is reverted":    {func(m *model) { m.revert(1, before) }, true, "displaced"},
		"two are reverted":   {func(m *model) { m.revert(1, before); m.revert(2, before) }, true, ""},
		"no copy is kept":    {func(m *model) { m.revert(1, before); m.wipe(2) }, false, "lost"},
		"all are destroyed":  {func(m *model) { m.revert(1, before); m.wipe(2); m.wipe(3) }, false, ""},
		"an old backup":      {func(m *model) { m.takeOver(1, setOf("a")) }, true, ""},
		"a current recovery": {func(m *model) { m.takeOver(1, setOf("a", "b")) }, true, "displaced"},
	} {
		m := newModel(3)
		m.changes = []*change{{object: object, value: "a", marker: "a"}, {object: object, marker: "b"}}
		for _, c := range m.changes {
			m.acknowledge(c, setOf(1, 2, 3))
		}
		for host := 1; host <= 3; host++ {
			m.observe(host, true, setOf("a", "b"), nil)
		}
		test.history(m)
		if got := m.judge(nil, nil); got != nil {
			t.Errorf("%s, and the removal is in force: %q", name, got)
		}
		got := m.judge(map[string]string{object: "a"}, set[string]{"the removal of " + object: test.reported})
		if verdict, _, _ := strings.Cut(strings.Join(got, "\n"), ":"); verdict != test.want {
			t.Errorf("%s, and the removal is undone: %q, want %q", name, got, test.want)
		}
	}
}

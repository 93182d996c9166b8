package networkdb

import (
	"bytes"
	"time"

	"github.com/docker/libnetwork/internal/swarm/networkdb/message"
)

// source is where a table event came from.
type source int

const (
	byGossip source = iota // sent to a few nodes, which forward it
	bySync                 // received in a bulk sync; not forwarded, because other nodes run their own bulk syncs
	byRepair               // received after a digest exchange showed that this node lacked it; other nodes may lack it too
)

// tableEvent handles an event that another node sent.
func (s *state) tableEvent(e message.TableEvent, from source, now time.Time) {
	if !s.tableAcceptable(e) {
		s.refused++
		return
	}
	n := s.joined(e.Network)
	if n == nil {
		return
	}
	id := entryID{e.Table, e.Key}
	if e.Node == s.self {
		s.correctEntry(n, id, e, now)
		return
	}
	if s.hasLeft(n, e.Node) {
		return
	}
	var old *entry
	if h := n.holdings[e.Node]; h != nil {
		old = h.entries[id]
	}
	if old != nil && e.Time <= old.time && (e.Time < old.time || old.is(e)) {
		n.queue.heard(queueID{id, e.Node}, e.Time)
		return
	}
	version := s.versionOf(id, e, old, from, now)
	if version == nil || !version.newerThan(old) {
		return
	}
	if !s.fits(version, old) {
		s.refused++
		return
	}
	s.put(n, version)
	switch from {
	case byGossip:
		s.enqueue(n, version, e.Action, 0, now)
	case byRepair:
		s.enqueue(n, version, e.Action, max(0, s.transmissions(n)-repairTransmissions), now)
	case bySync:
	}
}

// fits reports whether the database would stay within MaxBytes if the old entry were replaced by the new version.
//
// Deleting an existing entry is always allowed. If the tombstone is larger than the old entry, fits shrinks the
// tombstone by giving it the old entry's value.
func (s *state) fits(version, old *entry) bool {
	growth := version.size()
	if old != nil {
		growth -= old.size()
	}
	if version.deleted && growth > 0 && old != nil {
		version.value, growth = old.value, 0
	}
	return growth <= 0 || s.bytes+growth <= s.config.MaxBytes
}

// hasLeft reports whether a node has left the network or the cluster, so that its
// entries are gone.
func (s *state) hasLeft(n *network, name string) bool {
	if known := s.nodes[name]; known != nil && known.condition() == left {
		return true
	}
	a := n.members[name]
	return a != nil && a.leaving
}

// repairTransmissions is how many times this node gossips an entry that it received through a digest exchange.
const repairTransmissions = 3

func (s *state) tableAcceptable(e message.TableEvent) bool {
	switch e.Action {
	case message.Create, message.Update, message.Delete:
	default:
		return false
	}
	return e.Node != "" && len(e.Node) <= MaxNameLength && checkEntry("", e.Network, e.Table, e.Key, e.Value) == nil &&
		s.tableClock.witness(e.Time)
}

// versionOf returns the entry or tombstone to store for a table event, or nil if the event should be ignored.
func (s *state) versionOf(id entryID, e message.TableEvent, old *entry, from source, now time.Time) *entry {
	if e.Action != message.Delete {
		return newEntry(id, e.Node, e.Time, bytes.Clone(e.Value))
	}
	if old == nil && from != byGossip && e.Residual <= 0 {
		// Ignore a resent deletion of an unknown entry if the sender omits the tombstone's remaining lifetime.
		// Otherwise each resend would recreate the tombstone, and the tombstone would never expire.
		return nil
	}
	remember := s.config.TombstoneTime
	if e.Residual > 0 {
		remember = min(remember, time.Duration(e.Residual)*time.Second)
	}
	last := e.Value
	if len(last) == 0 && old != nil {
		last = old.value
	}
	return newTombstone(id, e.Node, e.Time, bytes.Clone(last), now.Add(remember))
}

// correctEntry handles a received table event that names this node as the entry's owner. If the event is wrong, for
// example because it comes from an earlier run under the same name, correctEntry announces the entry's true state.
func (s *state) correctEntry(n *network, id entryID, e message.TableEvent, now time.Time) {
	var mine *entry
	if h := n.holdings[s.self]; h != nil {
		mine = h.entries[id]
	}
	deleted := e.Action == message.Delete
	if mine == nil || mine.deleted {
		if deleted || (mine != nil && mine.time > e.Time) {
			if mine != nil {
				n.queue.heard(queueID{id, s.self}, e.Time)
			}
			return
		}
		s.setOwn(n, id, bytes.Clone(e.Value), message.Delete, now)
		return
	}
	switch {
	case e.Time < mine.time:
	case e.Time == mine.time && !deleted && bytes.Equal(e.Value, mine.value):
		n.queue.heard(queueID{id, s.self}, mine.time)
	default:
		s.setOwn(n, id, mine.value, message.Update, now)
	}
}

// setOwn stores a new version of one of this node's entries and queues it for gossip. For a deletion, value is the
// entry's last value.
func (s *state) setOwn(n *network, id entryID, value []byte, action message.Action, now time.Time) {
	at := s.tableClock.tick()
	e := newEntry(id, s.self, at, value)
	if action == message.Delete {
		e = newTombstone(id, s.self, at, value, now.Add(s.config.TombstoneTime))
	}
	s.put(n, e)
	s.enqueue(n, e, action, 0, now)
}

// shown returns the visible version of an entry, or nil.
func (s *state) shown(network, table, key string) *entry {
	n := s.joined(network)
	if n == nil {
		return nil
	}
	if place := n.slots[entryID{table, key}]; place != nil {
		return place.shown
	}
	return nil
}

// own returns this node's version of an entry, or nil if it has none or has deleted it.
func (s *state) own(n *network, id entryID) *entry {
	h := n.holdings[s.self]
	if h == nil || h.entries[id] == nil || h.entries[id].deleted {
		return nil
	}
	return h.entries[id]
}

// reap removes expired nodes, attachments and entries.
func (s *state) reap(now time.Time) {
	for _, n := range s.nodes {
		if n.condition() != active && now.Sub(n.since) > s.config.NodeTime {
			s.forget(n)
		}
	}
	s.unknown = 0
	for _, n := range s.networks {
		for name, a := range n.members {
			switch {
			case !a.expires.IsZero() && now.After(a.expires):
				s.detach(n, name)
			case s.nodes[name] == nil:
				s.unknown++
			}
		}
		for owner, h := range n.holdings {
			s.reapHolding(n, owner, h, now)
		}
		s.tidy(n)
	}
}

func (s *state) reapHolding(n *network, owner string, h *holding, now time.Time) {
	switch {
	case n.attached(owner) && s.nodes[owner] != nil:
		h.orphaned = time.Time{}
	case h.orphaned.IsZero():
		h.orphaned = now
	case now.Sub(h.orphaned) > s.config.TombstoneTime:
		s.dropOwner(n, owner)
		return
	}
	for _, e := range h.entries {
		if e.deleted && now.After(e.expires) {
			s.drop(n, e)
		}
	}
}

// forget removes a node with its attachments and entries.
func (s *state) forget(n *node) {
	delete(s.nodes, n.name)
	for _, net := range s.networks {
		s.detach(net, n.name)
		s.dropOwner(net, n.name)
	}
}

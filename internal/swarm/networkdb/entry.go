package networkdb

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"time"

	"github.com/docker/libnetwork/internal/swarm/networkdb/message"
)

// entryID identifies an entry within a network.
type entryID struct {
	table, key string
}

// entry is one immutable version of a table entry.
type entry struct {
	entryID
	owner string
	time  uint64
	value []byte
	// deleted marks a tombstone, which is removed at the time in the expires field. A tombstone keeps the entry's last
	// value, because Docker Engines before 29.0 need it to know what to remove.
	deleted bool
	expires time.Time
	// The keySum field is the hash of the entry's table name and key. The sum field is the hash of the whole entry, or
	// zero if the entry is deleted. Both hashes are sent to other nodes in a message.Summary.
	keySum, sum uint64
}

func newEntry(id entryID, owner string, at uint64, value []byte) *entry {
	e := &entry{entryID: id, owner: owner, time: at, value: value, keySum: sumOf(0, id.table, id.key)}
	e.sum = sumOf(at, id.table, id.key, owner, string(value))
	return e
}

func newTombstone(id entryID, owner string, at uint64, last []byte, expires time.Time) *entry {
	return &entry{entryID: id, owner: owner, time: at, value: last, deleted: true, expires: expires, keySum: sumOf(0, id.table, id.key)}
}

// newerThan reports whether e supersedes the other version of the entry. Two versions can have equal times after a node
// has restarted and lost its state. All nodes break such a tie in the same way.
func (e *entry) newerThan(other *entry) bool {
	switch {
	case other == nil:
		return true
	case e.time != other.time:
		return e.time > other.time
	case e.deleted != other.deleted:
		return e.deleted
	}
	return bytes.Compare(e.value, other.value) > 0
}

// is reports whether the event describes the entry's current state. The Lamport times must be equal, and either both
// are deletions or both have the same value.
func (e *entry) is(event message.TableEvent) bool {
	return e.time == event.Time && e.deleted == (event.Action == message.Delete) && (e.deleted || bytes.Equal(e.value, event.Value))
}

// size returns the entry's approximate size in memory, in bytes.
func (e *entry) size() int { return sizeOf(e.entryID, e.value) }

func sizeOf(id entryID, value []byte) int {
	const fixed = 256 // estimated bytes for the entry struct and the map elements that refer to it
	return fixed + len(id.table) + len(id.key) + len(value)
}

// event returns the message that announces the entry to other nodes.
func (e *entry) event(network string, action message.Action, now time.Time) message.TableEvent {
	t := message.TableEvent{
		Action: action, Time: e.time, Node: e.owner, Network: network, Table: e.table, Key: e.key, Value: e.value,
	}
	if e.deleted {
		t.Action = message.Delete
		t.Residual = int32(max(1, min(e.expires.Sub(now)/time.Second, 1<<31-1))) //nolint:gosec // bounded just here
	}
	return t
}

// sumOf returns the checksum of a number and some strings. Each string is prefixed with its length, so that different
// lists encode differently. It is a truncated cryptographic hash, because keys and values are untrusted and a forged
// collision would hide a difference.
func sumOf(number uint64, texts ...string) uint64 {
	size := 8
	for _, t := range texts {
		size += 8 + len(t)
	}
	b := binary.BigEndian.AppendUint64(make([]byte, 0, size), number)
	for _, t := range texts {
		b = binary.BigEndian.AppendUint64(b, uint64(len(t)))
		b = append(b, t...)
	}
	sum := sha256.Sum256(b)
	return max(1, binary.BigEndian.Uint64(sum[:])) // zero is reserved for "no checksum"
}

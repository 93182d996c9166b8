package discovery

import (
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
)

// Keys in the store. Heartbeats are stored separately from nodes, so that a watch of the nodes does not get an event
// for each heartbeat.
const (
	nodeKeys = "nodes/"
	beatKeys = "beats/"
)

// schemaVersion is the version of the node and heartbeat records. Readers skip nodes with a higher version.
const schemaVersion = 1

type nodeRecord struct {
	Schema int    `json:"schema"`
	Host   string `json:"host"`
	Port   uint16 `json:"port,omitempty"`
}

// beatRecord is a heartbeat. Readers only check whether it has changed.
type beatRecord struct {
	Schema int `json:"schema"`
	// Session is a random ID that changes each time the node registers.
	Session string `json:"session"`
	Count   uint64 `json:"count"`
	// TTL is how long the node counts as alive after this heartbeat, in milliseconds.
	TTL int64 `json:"ttl"`
}

// snapshot holds the node and heartbeat records read from the store at one time, keyed by node name.
type snapshot struct{ nodes, beats map[string]string }

func read(tx cnm.Tx) (snapshot, error) {
	out := snapshot{make(map[string]string), make(map[string]string)}
	for prefix, into := range map[string]map[string]string{nodeKeys: out.nodes, beatKeys: out.beats} {
		entries, err := tx.List(prefix)
		if err != nil {
			return snapshot{}, err
		}
		for _, e := range entries {
			into[strings.TrimPrefix(e.Key, prefix)] = string(e.Value)
		}
	}
	return out, nil
}

// roster decides which nodes are alive, from successive snapshots of the store.
type roster struct {
	beats map[string]lastBeat
	blind bool // the last read of the store failed
}

// lastBeat holds a node's latest heartbeat record, and the local time at which this process first read that record from
// the store. The node's TTL counts from that time.
type lastBeat struct {
	beat  string
	since time.Time
}

// missed records that a read of the store failed. After the next successful read, every node's TTL starts afresh.
func (r *roster) missed() { r.blind = true }

// look returns the live nodes in a snapshot, and the names of the expired ones.
func (r *roster) look(now time.Time, s snapshot) (alive []Node, dead []string) {
	next := make(map[string]lastBeat, len(s.nodes))
	for name, text := range s.nodes {
		node, ok := decodeNode(name, text)
		if !ok {
			continue // written by another version or another program
		}
		seen, known := r.beats[name]
		if beat := s.beats[name]; !known || r.blind || seen.beat != beat {
			seen = lastBeat{beat: beat, since: now}
		}
		next[name] = seen
		if now.Sub(seen.since) > ttlOf(seen.beat) {
			dead = append(dead, name)
			continue
		}
		if len(alive) < maxNodes {
			alive = append(alive, node)
		}
	}
	r.beats, r.blind = next, false
	slices.SortFunc(alive, compare)
	return slices.Compact(alive), dead
}

func decodeNode(name, text string) (Node, bool) {
	var record nodeRecord
	if json.Unmarshal([]byte(text), &record) != nil || record.Schema < 1 || record.Schema > schemaVersion {
		return Node{}, false
	}
	node, err := ParseNode(Node{record.Host, record.Port}.String())
	return node, err == nil && node.String() == name
}

// ttlOf returns the TTL in a heartbeat plus 50%, to allow for a heartbeat delayed by a busy store. An unreadable
// heartbeat gets the minimum TTL.
func ttlOf(beat string) time.Duration {
	var record beatRecord
	_ = json.Unmarshal([]byte(beat), &record) // on error, the TTL stays zero
	ttl := time.Duration(min(max(record.TTL, leastTTL.Milliseconds()), maxTTL.Milliseconds())) * time.Millisecond
	return ttl + ttl/2
}

// difference returns the nodes that are in the "from" list but not in the "without" list. Both lists must be sorted.
func difference(from, without []Node) []Node {
	var out []Node
	for _, node := range from {
		if _, ok := slices.BinarySearchFunc(without, node, compare); !ok {
			out = append(out, node)
		}
	}
	return out
}

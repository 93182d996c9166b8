package networkdb_test

import (
	"encoding/hex"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/swarm/networkdb"
	"github.com/docker/libnetwork/internal/swarm/networkdb/message"
	"github.com/docker/libnetwork/internal/util/faketime"
)

// besideDocker starts a database, "us", and beside it a node, "them", which is attached to network "net".
func besideDocker(t *testing.T, fn func(t *testing.T, db *networkdb.NetworkDB, them *plain)) {
	t.Helper()
	faketime.Test(t, func(t *testing.T) {
		m := newMachines(t, 0, nil)
		db := m.startAlone(0, "us")
		defer m.close()
		them := newPlain(t, "them", m.lan.plug(1))
		defer func() { must(t, them.members.Shutdown()) }()
		_, err := them.members.Join([]string{"10.0.0.1:7946"})
		must(t, err)
		them.networks = []message.NetworkEntry{{Network: "net", Time: 3, Node: "them"}}
		them.queue.QueueBroadcast(rumor(message.NetworkEvent{Presence: message.Join, Time: 3, Node: "them", Network: "net"}.Encode()))
		within(t, 2*time.Second, "they are a peer", func() bool { return len(db.Peers("net")) == 1 })
		fn(t, db, them)
	})
}

// Docker Engines from 29.6 on wait 30 s if the answer to a bulk sync is not later than the question.
func TestAnswerIsLaterThanQuestion(t *testing.T) {
	besideDocker(t, func(t *testing.T, db *networkdb.NetworkDB, them *plain) {
		must(t, db.JoinNetwork(t.Context(), "net"))
		// At time 32, unsolicited, from "them", network "net", an empty compound.
		question, err := hex.DecodeString(strings.ReplaceAll("08 04 12 13  08 20  10 01  1a 04 7468656d  22 03 6e6574  2a 02 0805", " ", ""))
		must(t, err)
		for _, m := range them.members.Members() {
			if m.Name == "us" {
				must(t, them.members.SendReliable(m, question))
			}
		}
		within(t, time.Second, "the answer, of time 33", func() bool {
			return them.got("08 04 12 0f  08 21  1a 02 7573  22 03 6e6574  2a 02 0805")
		})
	})
}

// follower keeps a table as Docker Engines do: entries of a node that is not attached, as far as it knows, are dropped.
type follower struct {
	mu       sync.Mutex
	deafTo   time.Time // attachments are lost before
	attached map[string]bool
	entries  map[string]string
}

func (f *follower) hear(kind message.Type, data []byte) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if kind == message.TypeNetworkEvent && time.Now().After(f.deafTo) {
		if e, err := message.DecodeNetworkEvent(data); err == nil {
			f.attached[e.Node] = e.Presence == message.Join
		}
	}
	if kind == message.TypeTableEvent {
		if e, err := message.DecodeTableEvent(data); err == nil && f.attached[e.Node] {
			f.entries[e.Key] = string(e.Value)
		}
	}
}

func (f *follower) has(key, value string) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.entries[key] == value
}

// The first entries of a node in a network reach Docker Engines at once, and a second later if the attachment was lost.
func TestFirstEntries(t *testing.T) {
	for name, test := range map[string]struct{ deaf, limit time.Duration }{
		"at once": {0, 100 * time.Millisecond}, "attachment lost": {700 * time.Millisecond, 1500 * time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			besideDocker(t, func(t *testing.T, db *networkdb.NetworkDB, them *plain) {
				f := &follower{deafTo: time.Now().Add(test.deaf), attached: make(map[string]bool), entries: make(map[string]string)}
				them.mu.Lock()
				them.heard = f.hear
				them.mu.Unlock()
				must(t, db.JoinNetwork(t.Context(), "net"))
				must(t, db.CreateEntry("t", "net", "k", []byte("v")))
				within(t, test.limit, "the entry", func() bool { return f.has("k", "v") })
			})
		})
	}
}

// A Docker Engine that starts again has attached itself before it finds this node, and tells nobody of the entries that it has by then.
func TestEntriesFromBeforeTheMeeting(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		m := newMachines(t, 0, nil)
		db := m.startAlone(0, "us")
		defer m.close()
		must(t, db.JoinNetwork(t.Context(), "net"))
		for i, name := range []string{"them", "again"} { // with the first one, the network has been synchronised
			p := newPlain(t, name, m.lan.plug(i+1))
			defer func() { must(t, p.members.Shutdown()) }()
			p.networks = []message.NetworkEntry{{Network: "net", Time: 5, Node: name}}
			p.entries = []message.TableEvent{{Action: message.Create, Time: 6, Node: name, Network: "net", Table: "t", Key: name, Value: []byte("v")}}
			_, err := p.members.Join([]string{"10.0.0.1:7946"})
			must(t, err)
			within(t, 3*time.Second, "the entry of "+name, func() bool { return strings.Contains(contents(db, "t"), name+"=v") })
		}
	})
}

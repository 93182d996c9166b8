package networkdb

import (
	"context"
	"encoding/json"
	"net"
	"slices"
	"time"
)

// NodeTable is the table name to pass to NetworkDB.Watch to get an event when another node joins or leaves the cluster.
// The value of each event is a NodeAddr in JSON.
const NodeTable = "NodeTable"

// nodePollInterval is how often a watch of NodeTable checks for membership changes. It matches the gossip interval.
const nodePollInterval = 200 * time.Millisecond

// NodeAddr is the address of a node.
type NodeAddr struct{ Addr net.IP }

// Channel delivers the events of a watch. Like the Channel of github.com/docker/go-events, it never closes C.
type Channel struct {
	C    <-chan Event
	done <-chan struct{}
}

// Done is closed when the watch is cancelled or the database closed.
func (c *Channel) Done() <-chan struct{} { return c.done }

// Watch streams events for the entries that other nodes own. It first reports the existing entries, and then each
// change. The table, network and key parameters filter the events, and an empty one matches everything. Events of
// NodeTable are reported only if that table is named explicitly. The returned function ends the watch.
func (d *NetworkDB) Watch(table, network, key string) (*Channel, func()) {
	ctx, cancel := context.WithCancel(d.ctx)
	out := make(chan Event)
	send := func(e Event) {
		select {
		case out <- e:
		case <-ctx.Done():
		}
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if table == NodeTable {
		d.running.Go(func() { d.watchNodes(ctx, send) })
	} else {
		events, stop := d.node.Watch(table, network, key)
		context.AfterFunc(ctx, stop)
		d.running.Go(func() {
			for e := range events {
				if owner(e) != d.NodeID() {
					send(e)
				}
			}
		})
	}
	return &Channel{C: out, done: ctx.Done()}, cancel
}

func owner(e Event) string {
	switch e := e.(type) {
	case CreateEvent:
		return e.Owner
	case UpdateEvent:
		return e.Owner
	case DeleteEvent:
		return e.Owner
	}
	return ""
}

func (d *NetworkDB) watchNodes(ctx context.Context, send func(Event)) {
	value := func(p PeerInfo) []byte {
		encoded, _ := json.Marshal(NodeAddr{net.ParseIP(p.IP)}) // every result of ParseIP can be encoded
		return encoded
	}
	var before []PeerInfo
	for tick := time.Tick(nodePollInterval); ctx.Err() == nil; {
		now := slices.DeleteFunc(d.ClusterPeers(), func(p PeerInfo) bool { return p.Name == d.NodeID() })
		for _, p := range before {
			if !slices.Contains(now, p) {
				send(DeleteEvent{Table: NodeTable, Value: value(p), Owner: p.Name})
			}
		}
		for _, p := range now {
			if !slices.Contains(before, p) {
				send(CreateEvent{Table: NodeTable, Value: value(p), Owner: p.Name})
			}
		}
		before = now
		select {
		case <-tick:
		case <-ctx.Done():
		}
	}
}

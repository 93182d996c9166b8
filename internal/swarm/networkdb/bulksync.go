package networkdb

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/swarm/networkdb/message"
)

// bulkBytes is the maximum payload of one bulk sync message; more data is split across messages. Memberlist accepts up
// to 20 MiB.
const bulkBytes = 4 << 20

var errNested = errors.New("messages are nested too deeply")

// bulkMessages encodes all entries of the given networks as bulk sync messages. The "unsolicited" parameter is true to
// start a sync, and false to answer one. If it is true, the last of the returned messages requests a reply.
func (s *state) bulkMessages(networks []string, unsolicited bool, now time.Time) [][]byte {
	var out, events [][]byte
	size := 0
	flush := func(ask bool) {
		b := message.BulkSync{
			Time: s.tableClock.now, Unsolicited: ask, Node: s.self, Networks: networks,
			Payload: message.Compound{Messages: events}.Encode(),
		}
		out = append(out, b.Encode())
		events, size = nil, 0
	}
	for _, id := range networks {
		n := s.joined(id)
		if n == nil {
			continue
		}
		for _, h := range n.holdings {
			for _, e := range h.entries {
				data := e.event(id, message.Create, now).Encode()
				if size += len(data) + message.CompoundOverhead; size > bulkBytes {
					flush(false)
					size = len(data)
				}
				events = append(events, data)
			}
		}
	}
	flush(unsolicited)
	return out
}

// handleBulkSync merges the entries from another node's bulk sync message. If the message requests a reply, a worker
// goroutine sends this node's entries back.
func (d *NetworkDB) handleBulkSync(b message.BulkSync) error {
	now := time.Now()
	kind, data, err := message.Decode(b.Payload)
	if err != nil {
		return err
	}
	d.mu.Lock()
	if !d.state.tableClock.witness(b.Time) {
		d.state.refused++
		d.mu.Unlock()
		return nil
	}
	shared := d.state.shared(b.Networks)
	d.mu.Unlock()
	if kind == message.TypeCompound {
		if err := d.handleCompound(data, bySync, now); err != nil {
			return err
		}
	}
	if !b.Unsolicited {
		d.answered(b.Node)
		return nil
	}
	d.submit(func(context.Context) {
		d.mu.Lock()
		peer := d.state.nodes[b.Node]
		if peer.condition() != active {
			d.mu.Unlock()
			return
		}
		// Advance the Lamport clock before replying. Docker Engine 29.6 and later accepts a reply only if the reply's
		// Lamport time is later than the request's.
		d.state.tableClock.tick()
		to, out := peer.member, d.state.bulkMessages(shared, false, now)
		d.mu.Unlock()
		for _, data := range out {
			if !d.sendReliable(to, data) {
				return
			}
		}
	})
	return nil
}

// shared filters networks down to the ones that this node has joined.
func (s *state) shared(networks []string) []string {
	return slices.DeleteFunc(slices.Clone(networks), func(id string) bool { return s.joined(id) == nil })
}

// answered wakes the callers that are waiting for a node's bulk sync reply.
func (d *NetworkDB) answered(name string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, answer := range d.awaited[name] {
		close(answer)
	}
	delete(d.awaited, name)
}

// firstSyncTimeout is how long to wait for one peer's bulk sync reply after joining a network. A peer that has not yet
// heard of this node never replies, so the timeout is short in order to try another peer soon.
const firstSyncTimeout = 2 * time.Second

// syncWith exchanges all entries of the networks that this node shares with the named node, and waits for its reply.
func (d *NetworkDB) syncWith(ctx context.Context, name string, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, min(timeout, d.config.BulkSyncTimeout))
	defer cancel()
	answer := make(chan struct{})
	d.mu.Lock()
	peer := d.state.nodes[name]
	if peer.condition() != active {
		d.mu.Unlock()
		return fmt.Errorf("node %q: %w", name, cnm.Unavailable)
	}
	var networks []string
	for _, n := range d.state.networks {
		if n.joined && n.attached(name) {
			networks = append(networks, n.id)
		}
	}
	slices.Sort(networks)
	to, out := peer.member, d.state.bulkMessages(networks, true, time.Now())
	d.awaited[name] = append(d.awaited[name], answer)
	d.mu.Unlock()
	defer func() {
		d.mu.Lock()
		defer d.mu.Unlock()
		d.awaited[name] = slices.DeleteFunc(d.awaited[name], func(c chan struct{}) bool { return c == answer })
		if len(d.awaited[name]) == 0 {
			delete(d.awaited, name)
		}
	}()
	for _, data := range out {
		if !d.sendReliable(to, data) {
			return fmt.Errorf("node %q: %w", name, cnm.Unavailable)
		}
	}
	select {
	case <-answer:
	case <-ctx.Done():
		return fmt.Errorf("node %q: no answer: %w", name, ctx.Err())
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, id := range networks {
		if n := d.state.joined(id); n != nil {
			n.synced = true
		}
	}
	return nil
}

// syncNetwork performs a bulk sync with one other node in the network. It tries up to three random nodes until one
// succeeds. It returns nil if the network has no other nodes.
func (d *NetworkDB) syncNetwork(ctx context.Context, id string) error {
	const tries = 3
	d.mu.Lock()
	var names []string
	if n := d.state.joined(id); n != nil {
		for _, peer := range d.state.peers(n) {
			names = append(names, peer.name)
		}
	}
	d.mu.Unlock()
	rand.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
	var err error
	for _, name := range names[:min(tries, len(names))] {
		if err = d.syncWith(ctx, name, firstSyncTimeout); err == nil || ctx.Err() != nil {
			return err
		}
	}
	return err
}

// bulkSync exchanges all of a network's entries with other nodes, repeatedly, until ctx is done. A network that has
// never been synced is synced as soon as another node is reachable. Nodes that do not support checksum comparison
// (digests) need regular syncs, so each network is synced with a random one of them every BulkSyncInterval.
func (d *NetworkDB) bulkSync(ctx context.Context) {
	ticker := time.NewTicker(d.config.DigestInterval)
	defer ticker.Stop()
	last := time.Now()
	for {
		select {
		case <-ctx.Done():
			return
		case now := <-ticker.C:
			all := now.Sub(last) >= d.config.BulkSyncInterval
			if all {
				last = now
			}
			timeout := firstSyncTimeout
			if all {
				timeout = d.config.BulkSyncTimeout
			}
			for _, name := range d.toSync(all) {
				if err := d.syncWith(ctx, name, timeout); err != nil && ctx.Err() == nil {
					d.log.Debug("bulk sync", "error", err)
				}
			}
		}
	}
}

// toSync returns the nodes to bulk sync with. It includes each node whose entries this node may have missed, and one
// random peer for each network that has never been synced. If the "all" parameter is true, it also picks a peer for
// each of the other networks, at random among the peers that do not support digests.
func (d *NetworkDB) toSync(all bool) (names []string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, n := range d.state.networks {
		if silent := d.state.nodes[n.silent]; n.joined && silent.condition() == active && n.attached(n.silent) {
			names = append(names, n.silent)
		}
		n.silent = ""
		if !n.joined || (n.synced && !all) || slices.ContainsFunc(names, n.attached) {
			continue
		}
		peers := d.state.peers(n)
		if n.synced {
			peers = slices.DeleteFunc(peers, func(peer *node) bool { return peer.digests })
		}
		if len(peers) > 0 {
			names = append(names, peers[rand.IntN(len(peers))].name)
		}
	}
	return names
}

package networkdb

import (
	"context"
	"math"
	"math/rand/v2"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/docker/libnetwork/internal/swarm/networkdb/message"
)

const (
	// fanOut is the number of nodes that each gossip round sends to. It equals memberlist's default.
	fanOut = 3
	// retransmitFactor determines how many times an event is sent: retransmitFactor times the base-10 logarithm of the
	// number of nodes. Memberlist uses the same factor for its own broadcasts.
	retransmitFactor = 4
	// pulse is the batching delay between queuing an event and starting a gossip round. Events that are queued during
	// the delay can share packets with the first event.
	pulse = 10 * time.Millisecond
	// pause is the time between gossip rounds while events remain queued.
	pause = 50 * time.Millisecond
	// roundPackets is the maximum number of packets that one gossip round sends per node and network. The limit keeps a
	// burst of packets from overflowing socket buffers.
	roundPackets = 8
	// roundTotal is the approximate maximum number of packets in a whole round.
	roundTotal = 96
	// packetOverhead is the number of bytes that memberlist adds to a packet: its type, a checksum, and the overhead of
	// the older of its two encryption formats.
	packetOverhead = 64
)

// sending is an outgoing message and its destination.
type sending struct {
	to   memberlist.Node
	data []byte
	// reliable selects a TCP stream instead of a UDP packet, which is limited in size and may be lost.
	reliable bool
}

// packet returns the maximum size in bytes of a Gossip message that fits into one UDP packet.
func (c Config) packet() int { return c.PacketBufferSize - packetOverhead }

// transmissions returns how many times each event of a network is sent.
func (s *state) transmissions(n *network) int {
	return transmissions(len(n.members))
}

func transmissions(nodes int) int {
	return max(fanOut, retransmitFactor*int(math.Ceil(math.Log10(float64(nodes+1)))))
}

// round dequeues the events for one gossip round and returns the messages to send. more reports whether events remain.
func (s *state) round() (out []sending, more bool) {
	for _, n := range s.networks {
		if !n.joined || n.queue.len() == 0 {
			continue
		}
		if len(out) >= roundTotal { // map order is random, so no network starves
			return out, true
		}
		peers := s.peers(n)
		if len(peers) == 0 {
			n.queue.clear() // a node that joins later gets these entries through a digest exchange or a bulk sync
			continue
		}
		s.nextFirst(peers)
		limit := s.transmissions(n)
		for i, peer := range peers[:min(fanOut, len(peers))] {
			to := someNode
			switch {
			case len(peers) == 1:
				to = soleNode
			case i == 0:
				to = nextNode
			}
			items := n.queue.take(to, roundPackets*(s.config.packet()-message.CompoundHeader), message.CompoundOverhead, limit)
			var messages [][]byte
			if !peer.digests {
				messages = s.introductions(n, items, time.Now())
			}
			for _, item := range items {
				messages = append(messages, item.data)
			}
			out = append(out, pack(peer.member, messages, nil, s.config.packet())...)
		}
		more = more || n.queue.len() > 0
	}
	return out, more
}

// nextFirst shuffles peers, and then moves this node's successor to the front. The successor is the next node on a ring
// ordered by the hash of node names. Gossip to random nodes alone occasionally misses a node. If each node also sends
// to its successor, an event travels around the whole ring.
func (s *state) nextFirst(peers []*node) {
	rand.Shuffle(len(peers), func(i, j int) { peers[i], peers[j] = peers[j], peers[i] })
	self := ringPosition(s.self)
	best := 0
	for i, peer := range peers {
		// Unsigned subtraction wraps around, which gives the distance along the ring.
		if peer.place-self < peers[best].place-self {
			best = i
		}
	}
	peers[0], peers[best] = peers[best], peers[0]
}

// ringPosition returns a hash of a node's name. Gossip orders the nodes in a ring by this hash, to find each node's
// successor.
func ringPosition(name string) uint64 { return sumOf(0, name) }

// pack batches messages into packets of up to size bytes. If digest is not nil, it is included in every packet. A
// message that is too large for a packet is sent alone over a stream.
func pack(to memberlist.Node, messages [][]byte, digest *message.Digest, size int) (out []sending) {
	header := message.CompoundHeader
	if digest != nil {
		header += message.CompoundHeader + len(digest.Node)
	}
	var fits [][]byte
	used := header
	flush := func() {
		switch {
		case len(fits) == 0:
			return
		case len(fits) == 1 && digest == nil:
			out = append(out, sending{to: to, data: fits[0]})
		default:
			out = append(out, sending{to: to, data: message.Compound{Messages: fits, Digest: digest}.Encode()})
		}
		fits, used = nil, header
	}
	for _, m := range messages {
		need := len(m) + message.CompoundOverhead
		if header+need > size {
			out = append(out, sending{to: to, data: message.Compound{Messages: [][]byte{m}, Digest: digest}.Encode(), reliable: true})
			continue
		}
		if used+need > size {
			flush()
		}
		fits = append(fits, m)
		used += need
	}
	flush()
	return out
}

// gossip is the loop that sends queued events to other nodes, in gossip rounds. It idles while no event is queued, and
// returns when ctx is done.
func (d *NetworkDB) gossip(ctx context.Context) {
	timer := time.NewTimer(pulse)
	defer timer.Stop()
	armed := true
	for {
		select {
		case <-ctx.Done():
			return
		case <-d.news:
			if !armed {
				timer.Reset(pulse)
				armed = true
			}
		case <-timer.C:
			armed = false
			d.mu.Lock()
			out, more := d.state.round()
			d.mu.Unlock()
			d.send(out)
			if more {
				timer.Reset(pause)
				armed = true
			}
		}
	}
}

// wake signals the gossip loop that events are queued.
func (d *NetworkDB) wake() {
	select {
	case d.news <- struct{}{}:
	default:
	}
}

// send transmits the outgoing messages. It sends UDP packets itself, and hands TCP messages to a worker goroutine.
func (d *NetworkDB) send(out []sending) {
	for _, s := range out {
		if s.reliable {
			d.submit(func(context.Context) { d.sendReliable(s.to, s.data) })
			continue
		}
		if err := d.out.SendBestEffort(&s.to, s.data); err != nil {
			d.counters.unsent.Add(1)
			d.log.Debug("packet not sent", "node", s.to.Name, "error", err)
		}
	}
}

// sendReliable sends data over a stream and reports whether it succeeded. It can block until the transport times out.
func (d *NetworkDB) sendReliable(to memberlist.Node, data []byte) bool {
	if err := d.out.SendReliable(&to, data); err != nil {
		d.counters.unsent.Add(1)
		d.log.Debug("stream not sent", "node", to.Name, "error", err)
		return false
	}
	return true
}

// sendFitting returns an outgoing message that carries data to the given node. The message uses UDP if the data fits
// into one packet, and TCP otherwise.
func (s *state) sendFitting(to *node, data []byte) sending {
	return sending{to: to.member, data: data, reliable: len(data) > s.config.packet()}
}

package networkdb

import (
	"time"

	"github.com/docker/libnetwork/internal/swarm/networkdb/message"
)

// receive handles a message from another node. It must not block, because memberlist calls it synchronously.
func (d *NetworkDB) receive(data []byte) {
	if err := d.handle(data, byGossip, true); err != nil {
		d.mu.Lock()
		d.state.refused++
		d.mu.Unlock()
		d.log.Debug("message refused", "error", err)
	}
}

// handle dispatches one message. The outer parameter is false if the message was nested in another. Nested bulk sync
// and compound messages are rejected, so that a sender cannot grow the stack through deep nesting.
func (d *NetworkDB) handle(data []byte, from source, outer bool) error {
	kind, data, err := message.Decode(data)
	if err != nil {
		return err
	}
	now := time.Now()
	switch kind {
	case message.TypeNodeEvent:
		e, err := message.DecodeNodeEvent(data)
		if err != nil {
			return err
		}
		d.rebroadcast(e.Encode(), "node "+e.Node, func(s *state) bool { return s.nodeEvent(e, now) })
	case message.TypeNetworkEvent:
		e, err := message.DecodeNetworkEvent(data)
		if err != nil {
			return err
		}
		d.rebroadcast(e.Encode(), "network "+e.Node+" "+e.Network, func(s *state) bool { return s.networkEvent(e, false, now) })
	case message.TypeTableEvent:
		return d.handleTables([][]byte{data}, from, now)
	case message.TypePushPull:
		p, err := message.DecodePushPull(data)
		if err != nil {
			return err
		}
		d.mu.Lock()
		d.state.mergeAttachments(p, now)
		d.mu.Unlock()
	case message.TypeBulkSync:
		if !outer {
			return errNested
		}
		b, err := message.DecodeBulkSync(data)
		if err != nil {
			return err
		}
		return d.handleBulkSync(b)
	case message.TypeCompound:
		if !outer {
			return errNested
		}
		return d.handleCompound(data, from, now)
	case message.TypeInvalid:
	}
	return nil
}

// rebroadcast applies a received node or network event by calling the "handle" callback. If the callback reports that
// the event was new, rebroadcast forwards the event to other nodes.
func (d *NetworkDB) rebroadcast(data []byte, name string, handle func(*state) bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if handle(d.state) {
		d.state.announce(name, data)
	}
}

// handleCompound dispatches the messages in a compound message. It applies all table events together, taking the lock
// once.
func (d *NetworkDB) handleCompound(data []byte, from source, now time.Time) error {
	c, err := message.DecodeCompound(data)
	if err != nil {
		return err
	}
	if c.Digest != nil {
		d.handleDigest(c.Digest, now)
		from = byRepair
	}
	var tables [][]byte
	var failed error
	for _, m := range c.Messages {
		kind, inner, err := message.Decode(m)
		switch {
		case err != nil:
		case kind == message.TypeTableEvent:
			tables = append(tables, inner)
			continue
		default:
			err = d.handle(m, from, false)
		}
		if err != nil {
			failed = err
		}
	}
	if err := d.handleTables(tables, from, now); err != nil {
		failed = err
	}
	return failed
}

// handleTables decodes and applies table events. A malformed event does not prevent the others from being applied.
func (d *NetworkDB) handleTables(events [][]byte, from source, now time.Time) (failed error) {
	decoded := make([]message.TableEvent, 0, len(events))
	for _, data := range events {
		e, err := message.DecodeTableEvent(data)
		if err != nil {
			failed = err
			continue
		}
		decoded = append(decoded, e)
	}
	if len(decoded) == 0 {
		return failed
	}
	d.mu.Lock()
	for _, e := range decoded {
		d.state.tableEvent(e, from, now)
	}
	d.mu.Unlock()
	d.wake()
	return failed
}

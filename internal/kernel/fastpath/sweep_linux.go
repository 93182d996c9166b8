package fastpath

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"time"

	"github.com/cilium/ebpf"
)

// Direction is one direction of a TCP connection, as its packets arrive at the host.
type Direction struct{ From, To netip.AddrPort }

// Activity says what a connection has done since the last sweep.
type Activity int

// Values of Activity.
const (
	// Unchanged means that the connection is busy, was already idle at the last sweep, or is not in the cache.
	Unchanged Activity = iota
	// Resting means that the connection has become idle, and all its data was acknowledged.
	Resting
	// Stalled means that the connection has become idle while one end is retransmitting, or is blocked by a zero window.
	Stalled
)

// sweptFlow is an entry of the table of translations.
type sweptFlow struct {
	key         cacheFlow
	there, back Direction
	probed      time.Duration
	progress    cacheProgress
}

// Sweep calls mend to correct conntrack's entries if any cached connection has become idle, which means that it has had no
// probe packet for the given time. mend must ask for the activity of both directions of every open connection, because Sweep
// deletes the idle flows that mend did not ask about.
//
// Idle connections that are still open stay in the table while it has room. Conntrack never catches up with their sequence
// numbers, so only the cache can notice if they stall later.
func (c *Cache) Sweep(idle time.Duration, mend func(activityOf func(Direction) Activity) error) error {
	table, before := c.loaded.Maps[cacheMapDnetNat], monotonic()-idle
	flows, err := readFlows(table)
	if err != nil {
		return err
	}
	latest := make(map[Direction]sweptFlow) // a direction has an entry for each link at which it was expected
	for _, f := range flows {
		if f.probed >= latest[f.there].probed {
			latest[f.there] = f
		}
	}
	activity, swept := make(map[Direction]Activity), make(map[cacheFlow]cacheProgress)
	var idlers []sweptFlow
	for _, f := range flows {
		own, other := latest[f.there], latest[f.back]
		if max(own.probed, other.probed) > before {
			continue
		}
		if f.progress.Carried|own.progress.Carried|other.progress.Carried == 0 { // conntrack has missed nothing
			_ = table.Delete(&f.key) // the connection may have ended meanwhile
			continue
		}
		idlers, swept[f.key] = append(idlers, f), f.progress
		if c.swept[f.key] != f.progress {
			is := own.progress.activity(other.progress)
			activity[f.there], activity[f.back] = is, is
		}
	}
	if len(activity) == 0 {
		return nil
	}
	open := make(map[Direction]bool)
	if err := mend(func(d Direction) Activity {
		if _, known := latest[d]; known {
			open[d] = true
		}
		return activity[d]
	}); err != nil {
		return err
	}
	c.swept = swept
	crowded := len(flows) > int(table.MaxEntries())/2
	for _, f := range idlers {
		if crowded || (!open[f.there] && !open[f.back]) {
			_ = table.Delete(&f.key) // as above
		}
	}
	return nil
}

func readFlows(table *ebpf.Map) (out []sweptFlow, err error) {
	// A batch continues where the last one ended, whereas an iterator starts again if the programs delete its key.
	const batch = 1024
	keys, values := make([]cacheFlow, batch), make([]cacheTranslation, batch)
	var cursor ebpf.MapBatchCursor
	for done := false; !done; {
		count, err := table.BatchLookup(&cursor, keys, values, nil)
		if done = errors.Is(err, ebpf.ErrKeyNotExist); err != nil && !done {
			return nil, fmt.Errorf("read the flow cache: %w", err)
		}
		for i, key := range keys[:count] {
			after := values[i].After.direction()
			out = append(out, sweptFlow{key, key.direction(), Direction{after.To, after.From}, time.Duration(values[i].Lease.Start), values[i].Progress})
		}
	}
	return out, nil
}

// activity classifies an idle connection, given the progress of both its directions.
func (p cacheProgress) activity(other cacheProgress) Activity {
	if p.waitsFor(other) || other.waitsFor(p) {
		return Stalled
	}
	return Resting
}

// waitsFor reports whether the sender is stuck: either its last segment retransmitted the first unacknowledged byte, or it
// has filled the receiver's window. Unacknowledged data alone does not prove that, because later ACKs may have used a link
// that has none of our programs.
func (p cacheProgress) waitsFor(receiver cacheProgress) bool {
	acknowledged := receiver.Acknowledged - p.First // bytes of the last data
	switch {
	case receiver.Segments == 0: // it may have acknowledged less
		return p.Repeated != 0 && int32(acknowledged) >= 0
	case receiver.Closed != 0 && receiver.Acknowledged == p.End:
		return true
	}
	return p.Repeated != 0 && acknowledged < p.End-p.First
}

func (f cacheFlow) direction() Direction {
	ports := binary.NativeEndian.AppendUint32(nil, f.Ports)
	end := func(words [4]uint32, port []byte) netip.AddrPort {
		var bytes [16]byte
		for i, word := range words {
			binary.NativeEndian.PutUint32(bytes[4*i:], word)
		}
		address := netip.AddrFrom16(bytes)
		if f.Family == familyIPv4 {
			address = netip.AddrFrom4([4]byte(bytes[:4]))
		}
		return netip.AddrPortFrom(address, binary.BigEndian.Uint16(port))
	}
	return Direction{end(f.Source.Words, ports[:2]), end(f.Destination.Words, ports[2:])}
}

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

// TakeIdle deletes the translations that have had no probe for the given time. It returns both directions of their
// connections, except for connections that are still busy in one direction.
func (c *Cache) TakeIdle(idle time.Duration) (map[Direction]bool, error) {
	table, before := c.loaded.Maps[cacheMapDnetNat], monotonic()-idle
	found := make(map[Direction]bool)
	var busy []Direction
	var stale []cacheFlow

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
			there, after := key.direction(), values[i].After.direction()
			back := Direction{after.To, after.From}
			if time.Duration(values[i].Lease.Start) > before {
				busy = append(busy, there, back)
				continue
			}
			found[there], found[back] = true, true
			stale = append(stale, key)
		}
	}
	for _, d := range busy {
		delete(found, d)
	}
	for _, key := range stale {
		_ = table.Delete(&key) // the connection may have ended meanwhile
	}
	return found, nil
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

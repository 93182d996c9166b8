package nodeport

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
)

// This file assigns the load-balancing slots of a published port to its backends. All hosts compute the same table
// without coordination, so a connection keeps its backend when a floating address moves. The exception is a service that
// prefers local backends.

const (
	// leastSlots is the number of slots that each backend needs, so that one more is at most a fifth of its share.
	leastSlots = 5
	// fewBackends is the number of backends up to which slots are not levelled. Chance gives so few a fair share, and
	// removing one then moves no other's slots.
	fewBackends = 3
)

// chosen returns the backends that get new connections in an address family, and their rank. The callback returns zero for a
// host to which there is no tunnel.
//
// Unlike a VIP, a published port does not use a lost backend as a last resort, because its connections would go through the
// same tunnel in which the probes are failing.
func (s *service) chosen(family int, number func(host string) int) ([]member, cnm.Rank) {
	return cnm.Best(s.members, func(m member) cnm.Rank {
		if !m.reached[family] || m.lost || (m.host != "" && number(m.host) == 0) {
			return cnm.Unranked
		}
		return m.rank
	})
}

// spares returns the local backends for connections that other hosts forward here, when this host itself would choose none
// of its backends. That happens if the other hosts rank backends differently, or do not know yet that our last backend is no
// longer ready. Dropping such connections would make them hang, because the forwarding host never picks another host for a
// connection.
func (s *service) spares(family int) []member {
	own := slices.DeleteFunc(slices.Clone(s.members), func(m member) bool { return m.host != "" || !m.reached[family] })
	if ranked, _ := cnm.Best(own, func(m member) cnm.Rank { return m.rank }); ranked != nil {
		return ranked
	}
	if undrained := slices.DeleteFunc(slices.Clone(own), func(m member) bool { return m.drained }); len(undrained) > 0 {
		return undrained
	}
	return own
}

// slots returns the port's load-balancing table for an address family.
func (p publication) slots(family int, number func(host string) int) []netstate.IngressSlot {
	chosen, _ := p.chosen(family, number)
	out := slots(chosen, family, p.port, number)
	if len(out) == 0 || out[0].Target.IsValid() {
		return out
	}
	if spare := slots(p.spares(family), family, p.port, number); spare != nil {
		for i := range out {
			out[i].Target = spare[i%len(spare)].Target
		}
	}
	return out
}

// contender is a backend that competes for slots.
type contender struct {
	netstate.IngressSlot
	seed  uint64
	slots []int
}

func (c *contender) weight(slot int) uint64 { return mix(c.seed + uint64(slot)) }

// slots fills a port's load-balancing table with backends that are reachable in an address family, by rendezvous
// hashing. Each slot also gets a local backend, for connections that other hosts forward to this one.
func slots(members []member, family int, port uint16, number func(host string) int) []netstate.IngressSlot {
	var all, own []*contender
	for _, m := range members {
		sum := sha256.Sum256([]byte(m.id))
		c := &contender{seed: binary.BigEndian.Uint64(sum[:])}
		if m.host == "" {
			c.Target = netip.AddrPortFrom(m.targets[family], port)
			own = append(own, c)
		} else {
			c.Host = number(m.host)
		}
		all = append(all, c)
	}
	if len(all) == 0 {
		return nil
	}
	slices.SortFunc(all, func(a, b *contender) int { return cmp.Compare(a.seed, b.seed) })
	out := make([]netstate.IngressSlot, tableSize(len(all)))
	for i := range out {
		c := heaviest(all, i)
		c.slots = append(c.slots, i)
	}
	if len(all) > fewBackends {
		level(all)
	}
	for _, c := range all {
		for _, i := range c.slots {
			out[i] = c.IngressSlot
			if c.Host != 0 && len(own) > 0 {
				out[i].Target = heaviest(own, i).Target
			}
		}
	}
	return out
}

func tableSize(backends int) (size int) {
	for _, size = range netstate.IngressSizes() {
		if size >= leastSlots*backends {
			break
		}
	}
	return size
}

func heaviest(all []*contender, slot int) *contender {
	best, most := all[0], uint64(0)
	for _, c := range all {
		if weight := c.weight(slot); weight > most {
			best, most = c, weight
		}
	}
	return best
}

// level moves slots from the busiest backend to the idlest until they are within a tenth, or one slot, of each other.
// It moves the slot for which the receiver has the highest weight, so that similar sets of backends get similar tables.
func level(all []*contender) {
	byShare := func(a, b *contender) int { return len(a.slots) - len(b.slots) }
	for {
		busiest, idlest := slices.MaxFunc(all, byShare), slices.MinFunc(all, byShare)
		if byShare(busiest, idlest) <= max(1, len(idlest.slots)/10) {
			return
		}
		slot := slices.MaxFunc(busiest.slots, func(a, b int) int { return cmp.Compare(idlest.weight(a), idlest.weight(b)) })
		busiest.slots = slices.DeleteFunc(busiest.slots, func(i int) bool { return i == slot })
		idlest.slots = append(idlest.slots, slot)
	}
}

// mix scrambles x so that each input bit affects half of the output bits. It is the finalizer of splitmix64 (Steele,
// Lea and Flood, OOPSLA 2014).
func mix(x uint64) uint64 {
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}

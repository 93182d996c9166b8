package nodeport

import (
	"maps"
	"net/netip"
	"slices"
	"testing"
)

// local returns members on this host, each with an address of its own.
func local(count int) []member {
	all := onHosts(count, 1, 0)
	for i := range all {
		all[i].targets[four] = netip.AddrFrom4([4]byte{172, 18, byte(i >> 8), byte(i)})
	}
	return all
}

func TestSlotsAreEven(t *testing.T) {
	for _, count := range []int{4, 5, 10, 16, 24, 51, 52, 100, 204, 205, 1000} {
		all, shares := local(count), make(map[netip.AddrPort]int)
		table := slots(all, four, 80, numberOf)
		for _, slot := range table {
			shares[slot.Target]++
		}
		sorted := slices.Sorted(maps.Values(shares))
		if idlest, busiest := sorted[0], sorted[len(sorted)-1]; len(sorted) != count || 5*busiest > 6*idlest {
			t.Errorf("%d of %d backends have slots, from %d to %d each", len(sorted), count, idlest, busiest)
		}
		slices.Reverse(all)
		if !slices.Equal(table, slots(all, four, 80, numberOf)) {
			t.Errorf("%d backends: their order changes the table", count)
		}
	}
}

// TestSlotsMostlyStay: when a backend goes, few connections to the others would break at the next move of a floating address.
func TestSlotsMostlyStay(t *testing.T) {
	for count, percent := range map[int]int{2: 0, 3: 0, 4: 8, 6: 8, 16: 12, 100: 25} {
		before, left := slots(local(count), four, 80, numberOf), local(count)[1].targets[four]
		moved := 0
		for i, slot := range slots(slices.Delete(local(count), 1, 2), four, 80, numberOf) {
			if before[i].Target.Addr() != left && slot != before[i] {
				moved++
			}
		}
		if 100*moved > percent*len(before) {
			t.Errorf("one of %d backends goes, and %d of %d slots move between the others; want at most %d %%", count, moved, len(before), percent)
		}
	}
}

package nft

import (
	"maps"
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
)

// elements are those of a set, by their keys.
type elements map[string]nftables.SetElement

// elementsAtOnce fit into one message of netlink, whose lists have 64 KiB at most.
const elementsAtOnce = 500

// batchElements is how many elements change at once. The kernel takes a batch as a whole, from a buffer of some megabytes.
const batchElements = 32 * elementsAtOnce

// replace changes what differs in a set. The last changes wait for the next Flush: so a few happen at once, whatever set they are in.
func replace(conn *nftables.Conn, set *nftables.Set, before, after elements) error {
	same := func(a, b nftables.SetElement) bool {
		return slices.Equal(a.Val, b.Val) && (a.VerdictData == b.VerdictData || a.VerdictData != nil && b.VerdictData != nil && *a.VerdictData == *b.VerdictData)
	}
	changed := make(map[string]bool)
	for key, e := range before {
		if now, is := after[key]; !is || !same(e, now) {
			changed[key] = true
		}
	}
	for key := range after {
		if _, is := before[key]; !is {
			changed[key] = true
		}
	}
	order := slices.Sorted(maps.Keys(changed))
	if set.Interval { // a new interval may overlap one that is deleted
		slices.SortStableFunc(order, func(a, b string) int { return len(before[b].Key) - len(before[a].Key) })
	}
	queued := 0
	for keys := range slices.Chunk(order, elementsAtOnce) {
		if old := before.some(keys); len(old) > 0 {
			if err := conn.SetDeleteElements(set, old); err != nil {
				return err
			}
		}
		if fresh := after.some(keys); len(fresh) > 0 {
			if err := conn.SetAddElements(set, fresh); err != nil {
				return err
			}
		}
		if queued += len(keys); queued >= batchElements {
			if err := conn.Flush(); err != nil {
				return err
			}
			queued = 0
		}
	}
	return nil
}

func (e elements) some(keys []string) (out []nftables.SetElement) {
	for _, key := range keys {
		if one, is := e[key]; is {
			out = append(out, one)
		}
	}
	return out
}

func (e elements) put(value []byte, key ...[]byte) { e.add(nftables.SetElement{Val: value}, key) }

// putInterval adds an interval of concatenated keys.
func (e elements) putInterval(value, first, end []byte) {
	e[string(join(first, end))] = nftables.SetElement{Key: first, KeyEnd: end, Val: value}
}

// lead makes a key one that leads to a chain: by a jump, which comes back, or not.
func (e elements) lead(how expr.VerdictKind, chain string, key ...[]byte) {
	e.add(nftables.SetElement{VerdictData: &expr.Verdict{Kind: how, Chain: chain}}, key)
}

// add adds an element. Only fields of a key that has several are filled up.
func (e elements) add(one nftables.SetElement, key [][]byte) {
	if one.Key = key[0]; len(key) > 1 {
		one.Key = join(key...)
	}
	e[string(one.Key)] = one
}

package nft

import (
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/kernel/nftrules"
)

// elements holds a set's elements, by key.
type elements map[string]nftables.SetElement

// keysPerStep is the number of keys that replace changes at a time. It deletes and adds them in one transaction.
const keysPerStep = 128

// batchElements is the maximum number of set element changes in one transaction. The whole transaction must fit into a
// socket buffer of a few megabytes.
const batchElements = 125 * keysPerStep

// replace queues the changes that turn a set's old elements (before) into its new ones (after), and flushes after every
// batchElements changes. The caller must do the final flush, so that small changes to several sets are atomic.
func replace(conn *nftables.Conn, set *nftables.Set, before, after elements) error {
	changed := make(map[string]bool)
	for key, e := range before {
		if now, is := after[key]; !is || !sameValue(e, now) {
			changed[key] = true
		}
	}
	for key := range after {
		if _, is := before[key]; !is {
			changed[key] = true
		}
	}
	order := slices.Sorted(maps.Keys(changed))
	if set.Interval { // deletions first: a new interval may overlap a deleted one
		slices.SortStableFunc(order, func(a, b string) int { return len(before[b].Key) - len(before[a].Key) })
	}
	queued := 0
	for keys := range slices.Chunk(order, keysPerStep) {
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

// readElements returns a set's elements in the form in which they are written, or none if the set does not exist.
func (s socket) readElements(set *nftables.Set) (elements, error) {
	found, err := s.conn.GetSetElements(set)
	if errors.Is(err, unix.ENOENT) {
		return elements{}, nil
	}

	out := make(elements, len(found))
	for _, e := range found {
		one := nftables.SetElement{Key: e.Key, KeyEnd: e.KeyEnd, IntervalEnd: e.IntervalEnd, Val: e.Val, Comment: strings.TrimRight(e.Comment, "\x00")}
		if set.DataType.Name == nftables.TypeVerdict.Name {
			kind, chain, _ := nftrules.ParseVerdict(e.Val) // an unreadable verdict differs from every wanted one
			one.Val, one.VerdictData = nil, &expr.Verdict{Kind: kind, Chain: chain}
		}
		out.insert(one)
	}
	return out, err
}

// sameValue reports whether the existing element a is equivalent to the wanted element b. Comments are compared only if they
// name an intent.
func sameValue(a, b nftables.SetElement) bool {
	if a.Comment != b.Comment {
		if _, named := parseComment(b.Comment); named {
			return false
		}
	}
	sameVerdict := a.VerdictData == b.VerdictData || (a.VerdictData != nil && b.VerdictData != nil && *a.VerdictData == *b.VerdictData)
	return sameVerdict && slices.Equal(a.Val, b.Val)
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

// putInterval adds an element that maps a range of concatenated keys, from "first" to "end" inclusive, to a value.
func (e elements) putInterval(value, first, end []byte) {
	e.insert(nftables.SetElement{Key: first, KeyEnd: end, Val: value})
}

// lead adds a verdict map element that sends a key to a chain, by jump or goto.
func (e elements) lead(how expr.VerdictKind, chain string, key ...[]byte) {
	e.add(nftables.SetElement{VerdictData: &expr.Verdict{Kind: how, Chain: chain}}, key)
}

// add adds an element with the given key fields. Several fields are concatenated, each padded to a multiple of 4 bytes.
// A single field is not padded.
func (e elements) add(one nftables.SetElement, key [][]byte) {
	one.Key = key[0]
	if len(key) > 1 {
		one.Key = join(key...)
	}
	e.insert(one)
}

func (e elements) insert(one nftables.SetElement) {
	key := string(one.Key)
	switch {
	case one.KeyEnd != nil:
		key = string(join(one.Key, one.KeyEnd))
	case one.IntervalEnd: // the next interval may start at the same address
		key += "end"
	}
	e[key] = one
}

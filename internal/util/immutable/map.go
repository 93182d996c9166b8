// Package immutable provides a persistent map, whose versions share memory. Readers of a version need no lock, an update
// takes logarithmic time, and two versions are compared in time proportional to their difference.
package immutable

import (
	"hash/maphash"
	"iter"
	"slices"
)

// The map is a hash trie. Each level consumes digitBits bits of a key's hash, and a leaf splits above leafSize entries.
const (
	digitBits = 4
	fanout    = 1 << digitBits
	leafSize  = 8
	hashBits  = 64
)

// seed is random, so that keys from other hosts cannot be chosen to collide.
var seed = maphash.MakeSeed() //nolint:gochecknoglobals // it never changes, and all versions of a map must share it

// Map is an immutable map. The zero Map is empty. Two Maps are equal by == if they are the same version.
type Map[K comparable, V any] struct {
	root *node[K, V]
	size int
}

// node is a leaf if children is nil. A nil node is an empty leaf.
type node[K comparable, V any] struct {
	entries  []entry[K, V]
	children *[fanout]*node[K, V]
}

type entry[K comparable, V any] struct {
	hash  uint64
	key   K
	value V
}

// Of returns a Map with the contents of a built-in map.
func Of[K comparable, V any](all map[K]V) (m Map[K, V]) {
	for key, value := range all {
		m = m.With(key, value)
	}
	return m
}

// Len returns the number of keys.
func (m Map[K, V]) Len() int { return m.size }

// Get returns a key's value, or the zero value if the key is absent.
func (m Map[K, V]) Get(key K) (value V) {
	if e := m.root.find(maphash.Comparable(seed, key), key, 0); e != nil {
		return e.value
	}
	return value
}

// With returns a version in which the key has the given value.
func (m Map[K, V]) With(key K, value V) Map[K, V] {
	e := entry[K, V]{maphash.Comparable(seed, key), key, value}
	if m.root.find(e.hash, key, 0) == nil {
		m.size++
	}
	m.root = m.root.with(e, 0)
	return m
}

// Without returns a version that lacks the key. That is m itself if it does not have it.
func (m Map[K, V]) Without(key K) Map[K, V] {
	hash := maphash.Comparable(seed, key)
	if m.root.find(hash, key, 0) == nil {
		return m
	}
	return Map[K, V]{m.root.without(hash, key, 0), m.size - 1}
}

// All iterates over the keys and values, in no particular order.
func (m Map[K, V]) All() iter.Seq2[K, V] {
	return func(yield func(K, V) bool) {
		m.root.each(func(e *entry[K, V]) bool { return yield(e.key, e.value) })
	}
}

// Values iterates over the values, in no particular order.
func (m Map[K, V]) Values() iter.Seq[V] {
	return func(yield func(V) bool) {
		m.root.each(func(e *entry[K, V]) bool { return yield(e.value) })
	}
}

func digit(hash uint64, shift int) uint64 { return hash >> shift % fanout }

func (n *node[K, V]) isLeaf() bool { return n == nil || n.children == nil }

func (n *node[K, V]) find(hash uint64, key K, shift int) *entry[K, V] {
	for ; !n.isLeaf(); shift += digitBits {
		n = n.children[digit(hash, shift)]
	}
	if n == nil {
		return nil
	}
	for i := range n.entries {
		if e := &n.entries[i]; e.hash == hash && e.key == key {
			return e
		}
	}
	return nil
}

func (n *node[K, V]) with(e entry[K, V], shift int) *node[K, V] {
	if n == nil {
		return &node[K, V]{entries: []entry[K, V]{e}}
	}
	if !n.isLeaf() {
		children, i := *n.children, digit(e.hash, shift)
		children[i] = children[i].with(e, shift+digitBits)
		return &node[K, V]{children: &children}
	}
	entries := append(n.except(e.key, 1), e)
	if len(entries) <= leafSize || shift >= hashBits {
		return &node[K, V]{entries: entries}
	}
	var children [fanout]*node[K, V]
	for _, one := range entries {
		i := digit(one.hash, shift)
		children[i] = children[i].with(one, shift+digitBits)
	}
	return &node[K, V]{children: &children}
}

// except returns a copy of a leaf's entries without a key, and with room for further ones.
func (n *node[K, V]) except(key K, room int) []entry[K, V] {
	out := append(make([]entry[K, V], 0, len(n.entries)+room), n.entries...)
	return slices.DeleteFunc(out, func(e entry[K, V]) bool { return e.key == key })
}

// without removes a key that the node has.
func (n *node[K, V]) without(hash uint64, key K, shift int) *node[K, V] {
	if n.isLeaf() {
		if len(n.entries) == 1 {
			return nil
		}
		return &node[K, V]{entries: n.except(key, 0)}
	}
	children, i := *n.children, digit(hash, shift)
	children[i] = children[i].without(hash, key, shift+digitBits)
	if children == [fanout]*node[K, V]{} {
		return nil
	}
	return &node[K, V]{children: &children}
}

func (n *node[K, V]) each(yield func(*entry[K, V]) bool) bool {
	if n == nil {
		return true
	}
	for i := range n.entries {
		if !yield(&n.entries[i]) {
			return false
		}
	}
	return n.isLeaf() || !slices.ContainsFunc(n.children[:], func(child *node[K, V]) bool { return !child.each(yield) })
}

// Difference is a key's value in two versions of a map. A version that lacks the key has the zero value.
type Difference[V any] struct{ Was, Is V }

// Diff iterates over the keys whose values differ between two maps. It skips what they share, so it is fast if one was
// derived from the other.
func Diff[K, V comparable](was, is Map[K, V]) iter.Seq2[K, Difference[V]] {
	return func(yield func(K, Difference[V]) bool) { diff(was.root, is.root, 0, yield) }
}

func diff[K, V comparable](was, is *node[K, V], shift int, yield func(K, Difference[V]) bool) bool {
	if was == is {
		return true
	}
	if !was.isLeaf() && !is.isLeaf() {
		for i := range fanout {
			if !diff(was.children[i], is.children[i], shift+digitBits, yield) {
				return false
			}
		}
		return true
	}
	changedOrDeleted := func(e *entry[K, V]) bool {
		now := is.find(e.hash, e.key, shift)
		if now == nil {
			return yield(e.key, Difference[V]{Was: e.value})
		}
		return now.value == e.value || yield(e.key, Difference[V]{e.value, now.value})
	}
	added := func(e *entry[K, V]) bool {
		return was.find(e.hash, e.key, shift) != nil || yield(e.key, Difference[V]{Is: e.value})
	}
	return was.each(changedOrDeleted) && is.each(added)
}

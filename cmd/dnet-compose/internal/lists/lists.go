// Package lists has the operations on slices and maps that the packages of dnet compose share.
package lists

import (
	"maps"
	"slices"
	"strings"

	"github.com/docker/libnetwork/internal/util/shellcmd"
)

// Filter returns the items for which keep is true, in a new slice.
func Filter[T any](items []T, keep func(T) bool) []T {
	var kept []T
	for _, item := range items {
		if keep(item) {
			kept = append(kept, item)
		}
	}

	return kept
}

// Intersect returns the names that are also among others, in their order.
func Intersect(names, others []string) []string {
	return Filter(names, func(name string) bool { return slices.Contains(others, name) })
}

// AddOnce appends to a list the items that it does not have yet.
func AddOnce[T comparable](list *[]T, items ...T) {
	for _, item := range items {
		if !slices.Contains(*list, item) {
			*list = append(*list, item)
		}
	}
}

// SortUnique returns the distinct names in order, in a new slice.
func SortUnique(names []string) []string {
	return slices.Compact(slices.Sorted(slices.Values(names)))
}

// WithoutPrefixed returns labels or options without those that have a prefix.
func WithoutPrefixed(prefix string, m map[string]string) map[string]string {
	m = maps.Clone(m)
	maps.DeleteFunc(m, func(name, _ string) bool { return strings.HasPrefix(name, prefix) })
	return m
}

// CommandLine returns a command line. It quotes each word.
func CommandLine(all ...string) string {
	quoted := make([]string, len(all))
	for i, word := range all {
		quoted[i] = shellcmd.Word(word)
	}
	return strings.Join(quoted, " ")
}

// SortedKeys returns the keys of a map in order.
func SortedKeys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }

// Join lists names for a message.
func Join(names []string) string { return strings.Join(names, ", ") }

// Find returns the first item that matches, or the zero value.
func Find[T any](items []T, matches func(T) bool) (found T) {
	if i := slices.IndexFunc(items, matches); i >= 0 {
		return items[i]
	}

	return found
}

// Map returns the result of a function for each item. It returns nil if there are no items.
func Map[T, R any](items []T, convert func(T) R) (results []R) {
	for _, item := range items {
		results = append(results, convert(item))
	}

	return results
}

// FlatMap returns the results of a function for all items, one after another.
func FlatMap[T, R any](items []T, list func(T) []R) []R { return slices.Concat(Map(items, list)...) }

package placement

import "slices"

// filter returns the items for which keep is true, in a new slice.
func filter[T any](items []T, keep func(T) bool) []T {
	var kept []T
	for _, item := range items {
		if keep(item) {
			kept = append(kept, item)
		}
	}

	return kept
}

// intersect returns the names that are also among others, in their order.
func intersect(names, others []string) []string {
	return filter(names, func(name string) bool { return slices.Contains(others, name) })
}

// addOnce appends a text to a list, unless the list has it already.
func addOnce(texts *[]string, text string) {
	if !slices.Contains(*texts, text) {
		*texts = append(*texts, text)
	}
}

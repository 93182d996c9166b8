// Package spelling suggests corrections for mistyped names.
package spelling

import (
	"fmt"
	"slices"
	"strings"
)

// Limits on how many suggestions and available names are shown.
const (
	maxNear  = 3
	maxThere = 10
)

// maxEdits is the maximum edit distance of a suggestion. A short name is allowed one edit per three bytes.
const maxEdits = 3

// shortestPart is the minimum length in bytes for a name to be matched as a substring.
const shortestPart = 3

// Near returns spelling suggestions: up to 3 of the known names that are closest to the given name, ignoring case. A
// known name with dots, such as "bridge.name", also matches by its trailing components, such as "name". Dissimilar
// names are never returned.
func Near(given string, known []string) []string {
	var names []string
	least := 0
	for _, name := range known {
		d, near := distance(strings.ToLower(given), strings.ToLower(name))
		if !near || (len(names) > 0 && d > least) {
			continue
		}
		if d < least {
			names = nil
		}
		least = d
		if len(names) < maxNear && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}

// distance scores how much a mistyped name differs from a known name; lower is closer. The boolean result reports
// whether the known name is close enough to suggest.
func distance(given, known string) (int, bool) {
	if given == "" {
		return 0, false
	}
	most := min((len(given)+1)/3, maxEdits)
	best := most + 1
	for end := known; ; {
		best = min(best, edits(given, end))
		_, rest, more := strings.Cut(end, ".")
		if !more {
			break
		}
		end = rest
	}
	if best <= most {
		return best, true
	}
	// The edit distance is too large, so try two weaker matches. First, check whether the known name contains the given
	// name. Failing that, drop the last byte of the given name, and check whether the rest is a prefix of any
	// dot-separated component of the known name.
	if len(given) >= shortestPart && strings.Contains(known, given) {
		return most + 1, true
	}
	return most + 2, len(given) > shortestPart && strings.Contains("."+known, "."+given[:len(given)-1])
}

// edits returns the edit distance between a and b: the fewest byte insertions, deletions, replacements and adjacent
// swaps that turn one into the other (optimal string alignment).
func edits(a, b string) int {
	before, last, row := make([]int, len(b)+1), make([]int, len(b)+1), make([]int, len(b)+1)
	for j := range last {
		last[j] = j
	}
	for i := 1; i <= len(a); i++ {
		row[0] = i
		for j := 1; j <= len(b); j++ {
			replaced := last[j-1]
			if a[i-1] != b[j-1] {
				replaced++
			}
			row[j] = min(replaced, last[j]+1, row[j-1]+1)
			if i > 1 && j > 1 && a[i-1] == b[j-2] && a[i-2] == b[j-1] {
				row[j] = min(row[j], before[j-2]+1)
			}
		}
		before, last, row = last, row, before
	}
	return last[len(b)]
}

// Advice returns the text to add to an error about an unknown name: `did you mean "web"? available: db, web`. If known
// is empty, it says that none are available.
func Advice(given string, known []string) string {
	if len(known) == 0 {
		return "none available"
	}
	all := slices.Compact(slices.Sorted(slices.Values(known)))
	there := "available: " + strings.Join(all[:min(len(all), maxThere)], ", ")
	if more := len(all) - maxThere; more > 0 {
		there += fmt.Sprintf(" and %d more", more)
	}
	if len(all) == 1 {
		there = "available: " + all[0]
	}
	if near := Near(given, all); len(near) > 0 {
		return Meant(near) + " " + there
	}
	return there
}

// Hint returns the text to add to an error about an unknown name. Unlike [Advice], it omits the list of available names
// if it has a suggestion, so it suits long lists.
func Hint(given string, known []string) string {
	if near := Near(given, known); len(near) > 0 {
		return Meant(near)
	}
	return Advice(given, known)
}

// Meant formats suggestions as a question: `did you mean "dns" or "ps"?`.
func Meant(near []string) string {
	quoted := make([]string, len(near))
	for i, name := range near {
		quoted[i] = fmt.Sprintf("%q", name)
	}
	return "did you mean " + strings.Join(quoted, " or ") + "?"
}

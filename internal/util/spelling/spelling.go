// Package spelling finds what a mistyped name may have been meant to be.
package spelling

import (
	"fmt"
	"slices"
	"strings"
)

// Limits of what is shown.
const (
	mostNear  = 3
	mostThere = 10
)

// mostSlips is how many slips there may be in a name, however long it is; a short one may
// have one for every three bytes.
const mostSlips = 3

// shortestPart is how many bytes a name must have to be looked for within others.
const shortestPart = 3

// Near returns the known names that are nearest to the given one, 3 at most. Upper and lower
// case are the same. Of a known name with dots, such as bridge.name, the end may stand for
// the whole. Names that are not alike are never returned.
func Near(given string, known []string) []string {
	var names []string
	least := 0
	for _, name := range known {
		d, near := distance(strings.ToLower(given), strings.ToLower(name))
		if !near || len(names) > 0 && d > least {
			continue
		}
		if d < least {
			names = nil
		}
		least = d
		if len(names) < mostNear && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}

// distance returns how far apart two names are, and whether one may be meant by the other.
func distance(given, known string) (int, bool) {
	if given == "" {
		return 0, false
	}
	most := min((len(given)+1)/3, mostSlips)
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
	// A part of the name is farther away than a slip, and one with a slip at its end still more.
	if len(given) >= shortestPart && strings.Contains(known, given) {
		return most + 1, true
	}
	return most + 2, len(given) > shortestPart && strings.Contains("."+known, "."+given[:len(given)-1])
}

// edits is the least number of bytes to insert, delete, replace, or exchange with the next
// one (the optimal string alignment distance).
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

// Advice says, for an error about a name that is not known, what may be meant and what there
// is: `did you mean "web"? available: db, web`. Without known names it says that there are
// none.
func Advice(given string, known []string) string {
	if len(known) == 0 {
		return "none available"
	}
	all := slices.Compact(slices.Sorted(slices.Values(known)))
	there := "available: " + strings.Join(all[:min(len(all), mostThere)], ", ")
	if more := len(all) - mostThere; more > 0 {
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

// Hint is Advice that leaves out what there is if something near is known: for names of
// which there are many.
func Hint(given string, known []string) string {
	if near := Near(given, known); len(near) > 0 {
		return Meant(near)
	}
	return Advice(given, known)
}

// Meant asks for one of the names: `did you mean "dns" or "ps"?`.
func Meant(near []string) string {
	quoted := make([]string, len(near))
	for i, name := range near {
		quoted[i] = fmt.Sprintf("%q", name)
	}
	return "did you mean " + strings.Join(quoted, " or ") + "?"
}

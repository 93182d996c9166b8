package plan

import (
	"fmt"
	"slices"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
)

// Merged is an argument of Plan.Refuse that names the affected items, such as mounts. Refusals that differ only in their Merged
// arguments are combined into one that names all the items.
type Merged struct {
	items []string
	join  func([]string) string
}

// Merge returns an argument whose items are printed by join.
func Merge(join func([]string) string, items ...string) Merged {
	return Merged{items: items, join: join}
}

// String implements fmt.Stringer.
func (m Merged) String() string { return m.join(m.items) }

// problem is a refusal.
type problem struct {
	format string
	args   []any
	// cause is the text without the Merged arguments.
	cause string
}

func newProblem(format string, args []any) problem {
	others := slices.Clone(args)
	for i, arg := range args {
		if _, isMerged := arg.(Merged); isMerged {
			others[i] = "\x00"
		}
	}

	return problem{format: format, args: args, cause: fmt.Errorf(format, others...).Error()}
}

func (p problem) render() error { return fmt.Errorf(p.format, p.args...) }

// mergeWith adds the items of a problem with the same cause.
func (p problem) mergeWith(other problem) problem {
	p.args = slices.Clone(p.args)

	for i := range min(len(p.args), len(other.args)) {
		merged, isMerged := p.args[i].(Merged)
		if added, isAdded := other.args[i].(Merged); isMerged && isAdded {
			merged.items = slices.Clone(merged.items)
			lists.AddOnce(&merged.items, added.items...)
			p.args[i] = merged
		}
	}

	return p
}

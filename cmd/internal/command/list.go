package command

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/docker/libnetwork/internal/util/spelling"
)

// column is a column of a table of T.
type column[T any] struct {
	heading string
	value   func(item T, whole bool) string
}

// view describes how to list one kind of resource.
type view[T any] struct {
	columns []column[T]
	// hidden lists the headings of the columns with IDs that a terminal does not show.
	hidden []string
	// named has, by heading, the values that a terminal shows in place of a column's IDs.
	named map[string]func(T) string
	id    func(T) string
	// idIsName is true if id returns a name, which --quiet must not truncate.
	idIsName bool
	// filters maps each key of --filter to a function that reports whether an item matches a value.
	filters map[string]func(item T, value string) bool
}

// listFlags are the flags of all commands that list something.
type listFlags struct {
	form         formatter
	quiet, whole bool
	filters      []string
}

// bindList adds the flags --format, --quiet, --no-trunc and --filter to a list command, and binds them to f.
func bindList[T any](a *app, cmd *cobra.Command, v view[T], f *listFlags) {
	flags, filters := cmd.Flags(), v.keys()
	addFormat[T](a, cmd, &f.form, "table")
	flags.BoolVarP(&f.quiet, "quiet", "q", false, "show only IDs")
	flags.BoolVar(&f.whole, "no-trunc", false, "show all columns and whole IDs")
	flags.StringArrayVarP(&f.filters, "filter", "f", nil, "filter by `key=value`; repeatable; keys: "+strings.Join(filters, ", "))
}

// keys returns the names of a view's filters.
func (v view[T]) keys() []string { return slices.Sorted(maps.Keys(v.filters)) }

// check validates the list flags before any request is sent.
func (v view[T]) check(f *listFlags) error {
	for _, text := range f.filters {
		key, _, found := strings.Cut(text, "=")
		if !found {
			return invalid("filter", text, "want key=value")
		}
		if v.filters[key] == nil {
			return invalid("filter", text, "unknown key; "+spelling.Advice(key, v.keys()))
		}
	}
	return nil
}

// keep returns the items that match the filters, each of the form key=value. Filters with different keys are ANDed.
// Filters with the same key are ORed, except for "label" filters, which are ANDed.
func (v view[T]) keep(items []T, filters []string) []T {
	wanted := map[string][]string{}
	for _, text := range filters {
		key, value, _ := strings.Cut(text, "=")
		wanted[key] = append(wanted[key], value)
	}
	return slices.DeleteFunc(slices.Clone(items), func(item T) bool {
		for key, values := range wanted {
			has := func(value string) bool { return v.filters[key](item, value) }
			// Label filters must all match, because an item can have many labels.
			if (key == "label" && !allOf(values, has)) || (key != "label" && !slices.ContainsFunc(values, has)) {
				return true
			}
		}
		return false
	})
}

func allOf(values []string, has func(string) bool) bool {
	return !slices.ContainsFunc(values, func(value string) bool { return !has(value) })
}

// show prints the items that pass the filters.
func (v view[T]) show(a *app, f *listFlags, items []T) error {
	items = v.keep(items, f.filters)
	if f.quiet {
		for _, item := range items {
			a.printf("%s\n", cut(v.id(item), f.whole || v.idIsName))
		}
		return nil
	}
	if f.form.text != "table" {
		return printList(&f.form, items)
	}
	columns := v.columns
	if a.fitting(f.whole) {
		columns = v.terminalColumns()
	}
	var heading []string
	for _, c := range columns {
		heading = append(heading, c.heading)
	}
	rows := make([][]string, 0, len(items))
	for _, item := range items {
		var row []string
		for _, c := range columns {
			row = append(row, c.value(item, f.whole))
		}
		rows = append(rows, row)
	}
	a.table(heading, rows, f.whole)
	return nil
}

// terminalColumns returns the columns with names in place of IDs.
func (v view[T]) terminalColumns() (out []column[T]) {
	for _, c := range v.columns {
		if name := v.named[c.heading]; name != nil {
			c.value = func(item T, _ bool) string { return name(item) }
		}
		if !slices.Contains(v.hidden, c.heading) {
			out = append(out, c)
		}
	}
	return out
}

// bindInspect adds the --format flag of an inspect command.
func bindInspect[T any](a *app, cmd *cobra.Command, form *formatter) {
	bindFormat[T](a, cmd, form, "json", "f")
	acceptSwitch(cmd.Flags(), "size", "s")
	acceptSwitch(cmd.Flags(), "verbose", "v")
}

// inspect calls the find function for each command-line argument, and prints the objects found. JSON and YAML output is
// a single list. A template is executed once for each object.
func inspect[T any](form *formatter, args []string, find func(string) (T, error)) error {
	if form.text == "table" {
		return invalid("format", form.text, "not supported for a single object; want json, yaml or a template")
	}
	found := make([]T, 0, len(args))
	for _, arg := range args {
		thing, err := find(arg)
		if err != nil {
			return err
		}
		found = append(found, thing)
	}
	return printList(form, found)
}

// eachOf calls the given function for every argument. It returns the first error and prints any later ones.
func (a *app) eachOf(args []string, do func(string) error) error {
	var first error
	for _, arg := range args {
		err := do(arg)
		switch {
		case err == nil:
		case first == nil:
			first = err
		default:
			a.notef("dnet: %s\n", err)
		}
	}
	return first
}

// hasLabel reports whether labels match wanted, which has the form "key" or "key=value".
func hasLabel(labels map[string]string, wanted string) bool {
	key, value, given := strings.Cut(wanted, "=")
	got, found := labels[key]
	return found && (!given || got == value)
}

// text formats the value of a sandbox's label, which need not be a string.
func text(value any) string {
	if s, ok := value.(string); ok {
		return s
	}
	return fmt.Sprint(value)
}

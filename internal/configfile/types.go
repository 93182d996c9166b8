package configfile

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/BurntSushi/toml"
)

// checkTypes returns an error for each value that has the wrong type for its setting, and shows how to write it. We do not
// use the decoder's own errors, because they name Go types. checkTypes returns nil if the text is not valid TOML.
func checkTypes(text string) error {
	var file toml.Primitive
	var found []keyError
	if meta, err := toml.Decode(text, &file); err == nil {
		found = misfits(&meta, file, reflect.TypeFor[File](), nil)
	}
	return withLines(text, found)
}

// misfits returns the most deeply nested keys whose values cannot be decoded into type t.
func misfits(meta *toml.MetaData, value toml.Primitive, t reflect.Type, key toml.Key) (found []keyError) {
	if meta.PrimitiveDecode(value, reflect.New(t).Interface()) == nil {
		return nil
	}
	var tables []toml.Primitive
	switch {
	case t.Kind() == reflect.Struct:
		found = misfitsIn(meta, value, t, key)
	case isTables(t) && meta.PrimitiveDecode(value, &tables) == nil:
		for i, table := range tables {
			for _, problem := range misfitsIn(meta, table, t.Elem(), key) {
				if len(tables) > 1 { // a key's line is known only for the first table that has it
					problem = keyError{text: fmt.Sprintf("table %d of [[%s]]: %s", i+1, key, problem.text)}
				}
				found = append(found, problem)
			}
		}
	}
	if len(found) > 0 || len(key) == 0 {
		return found
	}
	return []keyError{{key.String(), fmt.Sprintf("key %q: want %s", key, form(t, key))}}
}

// misfitsIn is like misfits, for the keys of a TOML table that is decoded into the struct type t.
func misfitsIn(meta *toml.MetaData, table toml.Primitive, t reflect.Type, key toml.Key) (found []keyError) {
	var values map[string]toml.Primitive
	if meta.PrimitiveDecode(table, &values) != nil {
		return nil
	}
	for _, name := range slices.Sorted(maps.Keys(values)) {
		if field, known := t.FieldByNameFunc(func(field string) bool { return strings.EqualFold(field, name) }); known {
			found = append(found, misfits(meta, values[name], field.Type, append(slices.Clip(key), name))...)
		}
	}
	return found
}

func isTables(t reflect.Type) bool {
	return t.Kind() == reflect.Slice && t.Elem().Kind() == reflect.Struct
}

// form describes how to write a setting of type t.
func form(t reflect.Type, key toml.Key) string {
	switch name := key[len(key)-1]; {
	case t == reflect.TypeFor[time.Duration]():
		return fmt.Sprintf(`a duration in quotes, with the unit ms, s, m or h, as in %s = "30s"`, name)
	case t == reflect.TypeFor[ConntrackLimit]():
		return `a number of connections, or "off"`
	case isTables(t):
		return fmt.Sprintf("a table for each entry, under a header with double brackets: [[%s]]", key)
	case t.Kind() == reflect.Struct:
		return fmt.Sprintf("a table, under a header with single brackets: [%s]", key)
	case strings.EqualFold(name, "command"):
		return `a list of the program and its arguments, each in quotes, as in command = ["/usr/local/bin/move-ip", "42"]`
	case t.Kind() == reflect.Slice:
		return fmt.Sprintf(`a list of strings, each in quotes, as in %s = ["...", "..."]`, name)
	case t.Kind() == reflect.Bool:
		return "true or false, without quotes"
	case t.Kind() == reflect.String:
		return fmt.Sprintf(`one string in quotes, as in %s = "..."`, name)
	}
	return "a whole number, without quotes"
}

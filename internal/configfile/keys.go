package configfile

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/BurntSushi/toml"

	"github.com/docker/libnetwork/internal/util/spelling"
)

// Limits on the size of a file for which error messages include line numbers. They are needed because locate, which
// finds the numbers, decodes the file once per line and so takes quadratic time.
const (
	maxLines = 500
	maxBytes = 1 << 16
)

// checkKeys rejects unknown keys, and keys that occur in two spellings, of which only one would take effect.
func checkKeys(text string, meta toml.MetaData) error {
	return withLines(text, append(doubleKeys(meta.Keys()), unknownKeys(meta.Undecoded())...))
}

// withLines returns the problems as one error, each with the line of its key, or nil if there are none.
func withLines(text string, found []keyError) error {
	if len(found) == 0 {
		return nil
	}
	lines := locate(text)
	for i, problem := range found {
		if line, ok := lines[problem.key]; ok {
			found[i].text = fmt.Sprintf("line %d: %s", line, problem.text)
		}
	}
	out := make(Problems, len(found))
	for i, problem := range found {
		out[i] = problem
	}
	return out
}

// keyError is a problem with one key of the file.
type keyError struct{ key, text string }

// Error returns the problem's description, which names the key.
func (e keyError) Error() string { return e.text }

func doubleKeys(keys []toml.Key) []keyError {
	var found []keyError
	spelling := make(map[string]string)
	for _, key := range keys {
		exact := key.String()
		folded := strings.ToLower(exact)
		if other, ok := spelling[folded]; ok && other != exact {
			found = append(found, keyError{exact, fmt.Sprintf("key %q: is also set as %q; keep one", exact, other)})
		}
		spelling[folded] = exact
	}
	return found
}

func unknownKeys(keys []toml.Key) []keyError {
	var found []keyError
	known := knownKeys(reflect.TypeFor[File](), "")
	for _, key := range keys {
		name := key.String()
		// Do not also report the keys inside an unknown table, or further elements of an unknown array.
		if slices.ContainsFunc(found, func(e keyError) bool { return name == e.key || strings.HasPrefix(name, e.key+".") }) {
			continue
		}
		text := fmt.Sprintf("key %q: unknown; %s", name, hint(known, name))
		found = append(found, keyError{name, text})
	}
	return found
}

// knownKeys returns the TOML keys of struct type t, with each table before its keys.
func knownKeys(t reflect.Type, table string) []string {
	var keys []string
	for i := range t.NumField() {
		field := t.Field(i)
		key := table + strings.ToLower(field.Name)
		keys = append(keys, key)
		inner := field.Type
		if inner.Kind() == reflect.Slice {
			inner = inner.Elem()
		}
		if inner.Kind() == reflect.Struct {
			keys = append(keys, knownKeys(inner, key+".")...)
		}
	}
	return keys
}

// hint suggests a known key for an unknown one: a key of the same name in another table, or else a similarly spelled
// one.
func hint(known []string, name string) string {
	last := func(key string) string { return key[strings.LastIndexByte(key, '.')+1:] }
	for _, key := range known {
		if last(key) == last(strings.ToLower(name)) {
			return spelling.Meant([]string{key})
		}
	}
	if near := spelling.Near(name, known); len(near) > 0 {
		return spelling.Meant(near)
	}
	table := strings.ToLower(name[:strings.LastIndexByte(name, '.')+1])
	return spelling.Advice(name, slices.DeleteFunc(slices.Clone(known), func(key string) bool {
		rest, in := strings.CutPrefix(key, table)
		return !in || strings.Contains(rest, ".")
	}))
}

// locate returns the line number on which each TOML key starts, or nil if the text is too long. The decoder does not
// record positions, so locate decodes the first line, then the first two lines, and so on. A key that is new in one
// successful decode starts on the line after the end of the previous successful decode.
func locate(text string) map[string]int {
	lines := strings.SplitAfter(text, "\n")
	if len(lines) > maxLines || len(text) > maxBytes {
		return nil
	}
	found := make(map[string]int)
	length, start := 0, 1
	for i, line := range lines {
		length += len(line)
		var ignored map[string]any
		meta, err := toml.Decode(text[:length], &ignored)
		if err != nil {
			continue
		}
		for _, key := range meta.Keys() {
			if _, ok := found[key.String()]; !ok {
				found[key.String()] = start
			}
		}
		start = i + 2
	}
	return found
}

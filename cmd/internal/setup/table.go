package setup

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

const byteOrderMark = "\uFEFF"

// table is the [dnet] table of the daemon's configuration. It is edited by lines, which keeps the user's comments.
type table struct {
	// lines holds all lines of the file, not only those of the table.
	lines []string
	// mark is the byte order mark at the start of the file, if there is one.
	mark string
	// header is the index in lines of the "[dnet]" header, or -1.
	header int
}

// split returns a TOML line's key in lower case, and its value without quotes. A table header such as "[dnet]" is
// returned as a key.
func split(line string) (key, value string) {
	line, _, _ = strings.Cut(line, "#")
	key, value, _ = strings.Cut(line, "=")
	return strings.ToLower(strings.NewReplacer(" ", "", "\t", "", "\r", "", `"`, "", "'", "").Replace(key)), strings.Trim(value, " \t\r\"'")
}

func readTable(text string) (*table, error) {
	if strings.Contains(text, "\x00") {
		return nil, errors.New("is not UTF-8 text")
	}
	rest := strings.TrimPrefix(text, byteOrderMark)
	t := &table{lines: strings.Split(rest, "\n"), mark: text[:len(text)-len(rest)], header: -1}
	for i, line := range t.lines {
		switch key, _ := split(line); {
		case key == "[dnet]" && t.header >= 0:
			return nil, errors.New("has the table dnet twice; merge them")
		case key == "[dnet]":
			t.header = i
		case key == "dnet" || strings.HasPrefix(key, "dnet."):
			return nil, errors.New("has the table dnet inline or as dotted keys; write it under [dnet]")
		}
	}
	return t, nil
}

// body returns the table's lines, from after its header up to the next table.
func (t *table) body() []string {
	if t.header < 0 {
		return nil
	}
	rest := t.lines[t.header+1:]
	if end := slices.IndexFunc(rest, func(line string) bool { return strings.HasPrefix(strings.TrimSpace(line), "[") }); end >= 0 {
		return rest[:end]
	}
	return rest
}

// index returns the index in t.lines of one of the table's keys, or -1.
func (t *table) index(key string) int {
	for i, line := range t.body() {
		if has, _ := split(line); has == key {
			return t.header + 1 + i
		}
	}
	return -1
}

func (t *table) find(key string) (value string, found bool) {
	i := t.index(key)
	if i >= 0 {
		_, value = split(t.lines[i])
	}
	return value, i >= 0
}

// ours reports whether setup has written a key.
func (t *table) ours(key string) bool {
	i := t.index(key)
	return i >= 0 && strings.HasSuffix(t.lines[i], marker)
}

// remove deletes a key, which must exist.
func (t *table) remove(key string) {
	i := t.index(key)
	t.lines = slices.Delete(t.lines, i, i+1)
}

func (t *table) value(key string) string {
	value, _ := t.find(key)
	return value
}

// add adds a key to the table, creating the table if necessary. A key that is already set keeps its value.
func (t *table) add(key, value string) error {
	if has, found := t.find(key); found && has == "" {
		return fmt.Errorf("%s is set to an empty value; delete that line", key)
	} else if found {
		return nil
	}
	if t.header < 0 {
		if t.lines[len(t.lines)-1] != "" {
			t.lines = append(t.lines, "")
		}
		t.header = len(t.lines) - 1
		t.lines = slices.Insert(t.lines, t.header, "[dnet] "+marker)
	}
	t.insert(fmt.Sprintf("%s = %q %s", key, value, marker))
	return nil
}

// insert adds a line directly below the "[dnet]" header. The file must already have that header.
func (t *table) insert(line string) { t.lines = slices.Insert(t.lines, t.header+1, line) }

// String returns the whole file.
func (t *table) String() string { return t.mark + strings.Join(t.lines, "\n") }

// withoutOurs returns the file's content without the lines that setup added. The table's header stays if the user has
// added keys below it.
func (t *table) withoutOurs() string {
	used := slices.ContainsFunc(t.body(), func(line string) bool {
		key, _ := split(line)
		return key != "" && !strings.HasSuffix(line, marker)
	})
	var out []string
	for i, line := range t.lines {
		if !strings.HasSuffix(line, marker) || (i == t.header && used) {
			out = append(out, line)
		}
	}
	return t.mark + strings.Join(out, "\n")
}

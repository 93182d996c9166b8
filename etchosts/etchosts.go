// Package etchosts writes and edits hosts files (hosts(5)). It exists for compatibility with the legacy libnetwork API;
// a controller maintains its containers' files itself.
//
// Existing files are edited in place, because they may be bind-mounted into a container. Concurrent calls on one file
// are safe within one process.
package etchosts

import (
	"context"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"unicode"

	"github.com/docker/libnetwork/internal/dns/etchosts"
	"github.com/docker/libnetwork/internal/util/atomicfile"
	"github.com/docker/libnetwork/internal/util/keylock"
	"github.com/docker/libnetwork/types"
)

// Record is a line of a hosts file.
type Record struct {
	// Hosts holds the names, separated by spaces. The first is the canonical name.
	Hosts string
	IP    string
}

// WriteTo writes the record as one line, including the newline, and returns the number of bytes written.
func (r Record) WriteTo(w io.Writer) (int64, error) {
	n, err := fmt.Fprintf(w, "%s\t%s\n", r.IP, r.Hosts)
	return int64(n), err
}

func (r Record) check() error {
	if strings.ContainsFunc(r.IP+r.Hosts, func(c rune) bool { return unicode.IsControl(c) && c != '\t' }) {
		return types.BadRequestErrorf("hosts file line %q for %q: holds a line break or another control character; leave it out", r.Hosts, r.IP)
	}
	return nil
}

// is reports whether line has the same address and names as r, ignoring differences in whitespace.
func (r Record) is(line string) bool {
	words := fields(line)
	return len(words) > 1 && words[0] == r.IP && slices.Equal(words[1:], strings.Fields(r.Hosts))
}

// fields splits a line into words, without its comment. Like libc, it splits only at ASCII whitespace.
func fields(line string) []string {
	text, _, _ := strings.Cut(line, "#")
	return strings.FieldsFunc(text, func(r rune) bool { return r < unicode.MaxASCII && unicode.IsSpace(r) })
}

// largest is the maximum size in bytes of a file to edit, because a container can make its own hosts file arbitrarily
// large.
const largest = 16 << 20

// locks serializes edits, by file path.
var locks keylock.Locks

// Drop does nothing. It exists because legacy callers call it when they delete a hosts file.
func Drop(string) {}

// Build writes a new hosts file. The file has a line for the container (if IP is not empty), then the standard entries
// such as localhost, and then extraContent. If domainname is set, the container's line has the names
// "hostname.domainname" and "hostname". Otherwise it has the hostname, followed by its first label if the hostname
// contains a dot.
func Build(path, IP, hostname, domainname string, extraContent []Record) error {
	var records []Record
	if IP != "" {
		names := hostname
		short, _, dotted := strings.Cut(hostname, ".")
		if domainname != "" {
			names = hostname + "." + domainname + " " + hostname
		} else if dotted {
			names += " " + short
		}
		records = append(records, Record{Hosts: names, IP: IP})
	}
	usual, err := etchosts.Build(nil, nil, true)
	if err != nil {
		return err
	}
	var content strings.Builder
	if err := write(&content, records); err != nil {
		return err
	}
	content.Write(usual)
	if err := write(&content, extraContent); err != nil {
		return err
	}
	release, err := lock(path)
	if err != nil {
		return err
	}
	defer release()
	return atomicfile.Write(path, []byte(content.String()), 0o644)
}

func write(w io.Writer, records []Record) error {
	for _, record := range records {
		if err := record.check(); err != nil {
			return err
		}
		if _, err := record.WriteTo(w); err != nil {
			return err
		}
	}
	return nil
}

// Add appends lines to a file, which must exist.
func Add(path string, recs []Record) error {
	var lines strings.Builder
	if err := write(&lines, recs); err != nil || lines.Len() == 0 {
		return err
	}
	return edit(path, func(content string) string {
		if content != "" && !strings.HasSuffix(content, "\n") {
			content += "\n"
		}
		return content + lines.String()
	})
}

// Delete removes the lines that match one of the records: the same address, and the same names in the same order. It is
// not an error if none match, but the file must exist.
func Delete(path string, recs []Record) error {
	if len(recs) == 0 {
		return nil
	}
	return edit(path, func(content string) string {
		var out strings.Builder
		for line := range strings.Lines(content) {
			if !slices.ContainsFunc(recs, func(r Record) bool { return r.is(line) }) {
				out.WriteString(line)
			}
		}
		return out.String()
	})
}

// Update sets the address of the lines whose first name is hostname, with or without a domain. It is not an error if
// none match, but the file must exist.
func Update(path, IP, hostname string) error {
	if err := (Record{Hosts: hostname, IP: IP}).check(); err != nil {
		return err
	}
	return edit(path, func(content string) string {
		var out strings.Builder
		for line := range strings.Lines(content) {
			if words := fields(line); len(words) > 1 && (words[1] == hostname || strings.HasPrefix(words[1], hostname+".")) {
				line = strings.Replace(line, words[0], IP, 1)
			}
			out.WriteString(line)
		}
		return out.String()
	})
}

func edit(path string, change func(content string) string) error {
	release, err := lock(path)
	if err != nil {
		return err
	}
	defer release()
	// Return the error unwrapped, because callers test it with os.IsNotExist.
	if _, err := os.Stat(path); err != nil {
		return err
	}
	resolved, err := atomicfile.Resolve(path)
	if err != nil {
		return err
	}
	return atomicfile.Edit(resolved, largest, 0o644, func(content []byte) ([]byte, error) {
		if content == nil { // the file was deleted after the Stat above
			return nil, &fs.PathError{Op: "edit", Path: path, Err: fs.ErrNotExist}
		}
		return []byte(change(string(content))), nil
	})
}

func lock(path string) (release func(), err error) {
	return locks.Acquire(context.Background(), filepath.Clean(path))
}

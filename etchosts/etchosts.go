// Package etchosts writes and edits hosts files (hosts(5)). It is for programs that were written for the library of
// 2017 to 2021: a controller keeps the files of its containers without it.
//
// A file that exists is edited in place, as it may be mounted into a container. Functions may run at the same time on
// one file, as long as all are of this process.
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
	// Hosts are the names, with blanks between; the first is the canonical one.
	Hosts string
	IP    string
}

// WriteTo writes the line with its end, and returns how many bytes it has.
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

// is reports whether a line of a file says what the record says, however wide the blanks are.
func (r Record) is(line string) bool {
	words := fields(line)
	return len(words) > 1 && words[0] == r.IP && slices.Equal(words[1:], strings.Fields(r.Hosts))
}

// fields returns the words of a line without its comment. Only blanks of ASCII count, as for libc.
func fields(line string) []string {
	text, _, _ := strings.Cut(line, "#")
	return strings.FieldsFunc(text, func(r rune) bool { return r < unicode.MaxASCII && unicode.IsSpace(r) })
}

// largest is how long a file may be that is edited, in bytes: a container can make its own as long as it likes.
const largest = 16 << 20

// locks are by the path of a file.
var locks keylock.Locks

// Drop did away with what was remembered about a path. Nothing is remembered any more, so there is nothing to do;
// programs call it when they delete a file.
func Drop(string) {}

// Build writes a new file: a line for the container if IP is not empty, those that each hosts file has, such as
// localhost, and the extra ones. With a domain name the container's names are hostname.domainname and hostname;
// without, they are hostname and, if that has a dot, what stands before it.
func Build(path, IP, hostname, domainname string, extraContent []Record) error {
	var records []Record
	if IP != "" {
		names := hostname
		if short, _, dotted := strings.Cut(hostname, "."); domainname != "" {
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

// Delete removes the lines that say what one of the records says: the same address and the same names in the same
// order. It is no error if there are none, but the file must exist.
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

// Update gives another address to the lines whose first name is the hostname, or the hostname with a domain behind
// it. It is no error if there are none, but the file must exist.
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
	// Callers ask os.IsNotExist, which does not look into errors of ours.
	if _, err := os.Stat(path); err != nil {
		return err
	}
	resolved, err := atomicfile.Resolve(path)
	if err != nil {
		return err
	}
	return atomicfile.Edit(resolved, largest, 0o644, func(content []byte) ([]byte, error) {
		if content == nil { // it is gone since
			return nil, &fs.PathError{Op: "edit", Path: path, Err: fs.ErrNotExist}
		}
		return []byte(change(string(content))), nil
	})
}

func lock(path string) (release func(), err error) {
	return locks.Acquire(context.Background(), filepath.Clean(path))
}

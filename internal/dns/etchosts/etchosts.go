// Package etchosts creates and edits a container's hosts file (hosts(5)).
//
// Both libnetwork and the user edit the file. Our lines are in a marked block:
//
//	# libnetwork: begin: these lines follow the container's networks; what you change stays
//	172.17.0.2	web.example web
//	# libnetwork: end 5f1c09aa
//
// Everything else is the user's. The end marker holds a hash of each line that we wrote, which settles who owns a line:
//
//   - A line in the block without a hash was written or changed by the user. It is kept, and moved in front of the
//     block.
//   - A hash without its line means that the user changed or removed one of our lines. That line is not written again
//     as long as its entry stays the same.
//   - An entry that the user's lines already cover is not written.
//   - If either marker is missing, all lines are the user's.
//
// Each line has its own hash, so that editing one line does not stop the others from being updated.
package etchosts

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/docker/libnetwork/internal/util/atomicfile"
)

// Entry is one hosts file line that this package writes: an address and its names.
type Entry struct {
	// IP must have no zone, because resolvers disagree on what a zone means in this file.
	IP netip.Addr
	// Names holds at least one name, the canonical one first.
	Names []string
}

// The default lines of a hosts file that is not based on an existing file. The IPv6 addresses are those of RFC 4291
// section 2.7.1, under Debian's names.
const (
	defaultIPv4 = "127.0.0.1\tlocalhost\n"
	defaultIPv6 = "::1\tlocalhost ip6-localhost ip6-loopback\n" +
		"fe00::\tip6-localnet\n" +
		"ff00::\tip6-mcastprefix\n" +
		"ff02::1\tip6-allnodes\n" +
		"ff02::2\tip6-allrouters\n"
)

// Build returns the contents of a new hosts file. The file starts with the text in origin, and the entries follow. If
// origin is nil, it starts with the default localhost lines instead, including those for IPv6 if ipv6 is true. All
// lines of origin count as the user's, even those that this package once wrote. Build returns Invalid for a name or
// address that cannot be written.
func Build(origin []byte, entries []Entry, ipv6 bool) ([]byte, error) {
	text := string(origin)
	if origin == nil {
		text = defaultIPv4
		if ipv6 {
			text += defaultIPv6
		}
	}
	if text != "" && !strings.HasSuffix(text, "\n") {
		text += "\n"
	}
	return update(&file{before: withoutMarks(text)}, entries)
}

// Update returns content with our previous entries replaced by the given ones, without duplicates. The user's lines
// keep their text and order. Update is idempotent. It returns Invalid for a name or address that cannot be written.
func Update(content []byte, entries []Entry) ([]byte, error) {
	return update(parse(string(content)), entries)
}

func update(f *file, entries []Entry) ([]byte, error) {
	wanted, err := linesOf(entries)
	if err != nil {
		return nil, err
	}
	wanted = f.drop(wanted)
	said := ask(wanted)
	for _, piece := range slices.Concat(f.before, f.after) {
		said.read(piece)
	}
	for _, line := range wanted {
		if !said.covers(line) {
			f.ours = append(f.ours, line)
		}
	}
	return f.bytes(), nil
}

// linesOf formats the entries as hosts file lines, without duplicates.
func linesOf(entries []Entry) ([]string, error) {
	var lines []string
	known := map[string]bool{}
	for _, entry := range entries {
		line, err := entry.line()
		if err != nil {
			return nil, err
		}
		if !known[line] {
			known[line] = true
			lines = append(lines, line)
		}
	}
	return lines, nil
}

// WriteFile writes a hosts file. An existing file is rewritten in place, because it may be bind-mounted into a
// container. A new one gets mode 0644. An error has the kind Invalid if the path is unusable, and otherwise Forbidden,
// Exhausted or Internal.
func WriteFile(path string, content []byte) error {
	return atomicfile.Write(path, content, 0o644)
}

// statements records, for each address and name that we want to write, whether the user's own lines in the hosts file
// already map that address to that name.
type statements map[netip.Addr]map[string]bool

func ask(lines []string) statements {
	s := statements{}
	for _, line := range lines {
		address, names := split(line)
		if s[address] == nil {
			s[address] = map[string]bool{}
		}
		for _, name := range names {
			s[address][name] = false
		}
	}
	return s
}

// readingCost is the budget for scanning the user's lines of a hosts file. Each address or name costs one unit. An
// invalid address costs an extra invalidCost units, because parsing it allocates. The budget is enough for a typical
// block list. Lines beyond the budget are not scanned, and our own lines may then duplicate them.
const (
	readingCost = 1 << 16
	invalidCost = 4
)

// read scans text, the user's part of a hosts file. If a line maps an address to a name, and s has an entry for that
// pair, read sets the entry to true. The text may have a million lines, so read stores no lines, and quickly skips
// those without an address.
func (s statements) read(text string) {
	for at, cost := 0, 0; at < len(text) && cost < readingCost; at = nextLine(text, at) {
		first, end := at, 0
		for first < len(text) && (isBlank(text[first]) || text[first] == '\n') {
			first++
		}
		for end = first; end < len(text) && inAddress(text[end]); {
			end++
		}
		at = end
		if end == first || end == len(text) || !isBlank(text[end]) {
			continue
		}
		cost++
		address, err := netip.ParseAddr(text[first:end])
		if err != nil {
			cost += invalidCost
			continue
		}
		own := s[address]
		if own == nil {
			continue
		}
		line := text[end:nextLine(text, end)]
		line, _, _ = strings.Cut(line, "#")
		for name := range strings.FieldsSeq(line) {
			if _, ok := own[name]; ok {
				own[name] = true
			}
			if cost++; cost > readingCost {
				break
			}
		}
	}
}

// nextLine returns the offset of the line after the one that contains offset at.
func nextLine(text string, at int) int {
	// Check the next few bytes for a newline before calling IndexByte. This is faster for a hostile file that consists
	// of many short lines.
	for near := min(at+8, len(text)); at < near; at++ {
		if text[at] == '\n' {
			return at + 1
		}
	}
	if end := strings.IndexByte(text[at:], '\n'); end >= 0 {
		return at + end + 1
	}
	return len(text)
}

func isBlank(b byte) bool { return b == ' ' || b == '\t' }

func inAddress(b byte) bool {
	digit, hexLetter := b >= '0' && b <= '9', (b >= 'a' && b <= 'f') || (b >= 'A' && b <= 'F')
	return digit || hexLetter || b == ':' || b == '.'
}

// covers reports whether the user's lines already map the line's address to all of its names.
func (s statements) covers(line string) bool {
	address, names := split(line)
	return !slices.ContainsFunc(names, func(name string) bool { return !s[address][name] })
}

// split returns the address and names of one of our lines.
func split(line string) (netip.Addr, []string) {
	fields := strings.Fields(line)
	return netip.MustParseAddr(fields[0]), fields[1:]
}

// Package resolvconf reads, changes and writes a container's resolv.conf (resolv.conf(5)).
//
// A File is parsed from the host's file or another origin, changed, and rendered:
//
//	file := resolvconf.Parse(origin)
//	file.DropLoopback()
//	content := file.Render("/etc/resolv.conf")
//
// Comments in the output name its origin and each change.
//
// A resolv.conf cannot be shared between two authors, since libc uses only the last search line. So once the user has
// changed the file, which Modified detects by a hash in the last line, it is left alone.
package resolvconf

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"unicode"

	"github.com/docker/libnetwork/internal/cnm"
)

// File is the contents of a resolv.conf. The zero File is empty. A copy shares slices with the original, but the
// methods never modify a shared slice.
type File struct {
	// Servers are the name servers, in query order. A link-local one has its interface as the zone. libc uses only the
	// first three.
	Servers []netip.Addr
	// Search lists the search domains, which libc appends to short names.
	Search []string
	// Options are the words of the options line, such as "ndots:1".
	Options []string

	others []string // comments and unrecognised lines, verbatim
	notes  []string // descriptions of the changes, for the file's reader
	given  bool     // the servers were configured for this container, not inherited from the host
	// chosen is set if Options was configured for this container rather than inherited from the host.
	chosen bool
	// replaced holds the host's options if the container's own options have overridden them.
	replaced []string
}

// Override applies a container's own DNS settings. Each non-empty list replaces the corresponding list in the file. A
// single search domain "." removes all search domains. An element of search or options may hold several words. If such
// an element contains a newline or another control character, Override returns Invalid and changes nothing.
func (f *File) Override(servers []netip.Addr, search, options []string) error {
	const op = "override resolv.conf"
	if i := slices.IndexFunc(servers, func(a netip.Addr) bool { return !writable(a) }); i >= 0 {
		return cnm.E(op, cnm.Invalid, fmt.Errorf("name server %q: is not an address: give one", servers[i]))
	}
	searchWords, err := words(search)
	if err != nil {
		return cnm.E(op, cnm.Invalid, fmt.Errorf("search domain %w", err))
	}
	optionWords, err := words(options)
	if err != nil {
		return cnm.E(op, cnm.Invalid, fmt.Errorf("option %w", err))
	}
	if len(servers) > 0 {
		f.Servers, f.given = slices.Clone(servers), true
		f.note("name servers are those that the container was given")
	}
	switch {
	case len(searchWords) == 1 && searchWords[0] == ".":
		f.Search = nil
		f.note("search domains are left out, as the container was given \".\"")
	case len(searchWords) > 0:
		f.Search = searchWords
		f.note("search domains are those that the container was given")
	}
	if len(optionWords) > 0 {
		f.replaced, f.chosen = f.Options, true
		f.Options = optionWords
		f.note("options are those that the container was given")
	}
	return nil
}

// words splits the elements at white space, and rejects control characters and comments.
func words(elements []string) ([]string, error) {
	var out []string
	for _, element := range elements {
		if strings.ContainsFunc(element, unicode.IsControl) {
			return nil, fmt.Errorf("%q: holds a control character: leave it out", element)
		}
		for _, word := range strings.Fields(element) {
			if startsComment(word) {
				return nil, fmt.Errorf("%q: holds a comment: leave it out", element)
			}
			out = append(out, word)
		}
	}
	return out, nil
}

// DropLoopback removes name servers with a loopback address, because a container with its own network namespace cannot
// reach the host's loopback. It also removes 0.0.0.0 and ::, which likewise mean the local machine. It does nothing if
// the servers were configured explicitly for this container.
func (f *File) DropLoopback() {
	if !f.given {
		f.drop("on the host's loopback, which the container cannot reach", isItself)
	}
}

// isItself reports whether an address is a loopback or unspecified one, which both mean the local machine.
func isItself(a netip.Addr) bool { return a.IsLoopback() || a.Unmap().IsUnspecified() }

// DropIPv6 leaves out IPv6 servers, for containers where IPv6 does not work.
func (f *File) DropIPv6() {
	f.drop("IPv6, which does not work in the container", netip.Addr.Is6)
}

func (f *File) drop(why string, match func(netip.Addr) bool) {
	var kept []netip.Addr
	for _, server := range f.Servers {
		if match(server) {
			f.note("left out name server %s: %s", server, why)
		} else {
			kept = append(kept, server)
		}
	}
	f.Servers = kept
}

func (f *File) note(format string, args ...any) {
	f.notes = append(slices.Clip(f.notes), oneLine(fmt.Sprintf(format, args...)))
}

func oneLine(text string) string { return strings.Join(strings.Fields(text), " ") }

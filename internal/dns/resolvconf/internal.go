package resolvconf

import (
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"
)

// External is a name server that the embedded resolver asks.
type External struct {
	Addr netip.Addr
	// Host is true for a server that only the host's network namespace reaches: by its
	// loopback, by one of its interfaces, or by an IP version that the container lacks.
	Host bool
	// Fallback is true for a server of the host that the container should reach. If it does
	// not, the server may be asked from the host as well.
	Fallback bool
}

// String returns the address, and where to ask it from unless that is the container.
func (e External) String() string {
	if e.Host {
		return e.Addr.String() + " (from the host)"
	}
	return e.Addr.String()
}

// Outside is what the embedded resolver is to ask, and how.
type Outside struct {
	// Servers are asked in this order; there may be none.
	Servers []External
	// Timeout is the option timeout (resolv.conf(5)): how long clients wait for an answer; 0
	// if nothing says so.
	Timeout time.Duration
	// Stream is the option use-vc: the servers are asked by TCP only.
	Stream bool
}

// Container is what the place of name servers depends on.
type Container struct {
	// IPv4 and IPv6 say which versions of IP addresses the container has in its networks.
	IPv4, IPv6 bool
	// Local reports whether an address is one of the host's own, whose packet filter may be
	// closed to containers; nil stands for none.
	Local func(netip.Addr) bool
	// Ours reports whether a server of the host's file is one that the daemon runs for the host. It is left out,
	// because it answers for networks that the container is not on. Nil stands for none.
	Ours func(netip.Addr) bool
}

// Internal makes the embedded resolver, which listens on the given address in the
// container, the only name server, and returns what it is to ask. It does not ask itself,
// though the host's server on the same address is another one. A host's file without a
// server means the one on its loopback, as libc has it.
//
// Options that say how the host finds names or asks its servers are left out, unless they
// were given for the container. If no option sets ndots then, it is set to the value given,
// which is not negative: names of containers have no dots, and the embedded resolver is to
// see them as they are.
func (f *File) Internal(listener netip.Addr, ndots int, c Container) Outside {
	out := f.manner()
	servers := f.Servers
	if len(servers) == 0 && !f.given {
		servers = []netip.Addr{loopback(true)}
	}
	for _, server := range servers {
		if here := server.Unmap(); here.IsUnspecified() && !f.given {
			// Programs, and libc, use this address for the machine itself.
			server = loopback(here.Is4())
		}
		if !f.given && c.Ours != nil && c.Ours(server) {
			f.note("left out name server %s: it serves container names to the host", server)
			continue
		}
		external := External{Addr: server, Host: f.fromHost(server, c)}
		external.Fallback = !f.given && !external.Host
		if server == listener && !external.Host {
			f.note("left out name server %s: it is the embedded resolver itself", server)
			continue
		}
		out.Servers = append(out.Servers, external)
	}
	f.Servers, f.given = []netip.Addr{listener}, true
	f.note("%s is the embedded resolver, which asks %s", listener, list(out.Servers))
	if !f.chosen {
		f.dropHostOptions(c)
	}
	if ndots >= 0 && !slices.ContainsFunc(f.Options, setsNdots) {
		f.Options = append(slices.Clip(f.Options), fmt.Sprintf("ndots:%d", ndots))
		f.note("added option ndots:%d", ndots)
	}
	return out
}

func loopback(is4 bool) netip.Addr {
	if is4 {
		return netip.AddrFrom4([4]byte{127, 0, 0, 1})
	}
	return netip.IPv6Loopback()
}

// fromHost reports whether only the host reaches a server. What was given for the container
// means the container's own loopback and links, and no server of the host's.
func (f *File) fromHost(server netip.Addr, c Container) bool {
	is4 := server.Unmap().Is4()
	lacks := is4 && !c.IPv4 || !is4 && !c.IPv6
	if f.given {
		return lacks && server.Unmap().IsGlobalUnicast()
	}
	return lacks || server.IsLoopback() || server.Zone() != "" || server.Unmap().IsLinkLocalUnicast() || c.Local != nil && c.Local(server)
}

// manner returns the options for asking servers: those given for the container, and the
// host's where these say nothing.
func (f *File) manner() (out Outside) {
	for _, option := range slices.Concat(f.replaced, f.Options) {
		if value, ok := strings.CutPrefix(option, "timeout:"); ok {
			if seconds, err := strconv.Atoi(value); err == nil {
				out.Timeout = time.Duration(min(max(seconds, 1), longestTimeout)) * time.Second
			}
		}
		out.Stream = out.Stream || option == "use-vc"
	}
	return out
}

// What resolv.conf(5) has for the options timeout, in seconds, and attempts.
const (
	usualTimeout   = 5
	longestTimeout = 30
	usualAttempts  = 2
)

// dropHostOptions leaves out what a host's file says of its own names and servers, but for
// more time than usual, which clients of the container need as well.
func (f *File) dropHostOptions(c Container) {
	var kept []string
	for _, option := range f.Options {
		name, value, _ := strings.Cut(option, ":")
		number, _ := strconv.Atoi(value)
		switch {
		case name == "ndots", name == "no-tld-query", name == "rotate", name == "use-vc",
			name == "no-aaaa" && c.IPv6, // names of containers may have IPv6 addresses only
			name == "timeout" && number <= usualTimeout, name == "attempts" && number <= usualAttempts:
			f.note("left out option %s: it is about the host's names and name servers", option)
		default:
			kept = append(kept, option)
		}
	}
	f.Options = kept
}

func setsNdots(option string) bool { return strings.HasPrefix(option, "ndots:") }

func list(externals []External) string {
	if len(externals) == 0 {
		return "no name server outside"
	}
	var words []string
	for _, external := range externals {
		words = append(words, external.String())
	}
	return strings.Join(words, ", ")
}

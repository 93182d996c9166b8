package resolvconf

import (
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"
)

// External is an upstream name server of the embedded resolver.
type External struct {
	Addr netip.Addr
	// Host is true if the server must be queried from the host's network namespace. That applies to a server on the
	// host's loopback or on one of the host's interfaces. It also applies if the container lacks the server's IP
	// version.
	Host bool
	// Fallback is true if a query may be retried from the host's namespace when the container cannot reach the server.
	// It is set only if the server comes from the host's resolv.conf and the Host field is false.
	Fallback bool
}

// String returns the address, with a note if it is queried from the host.
func (e External) String() string {
	if e.Host {
		return e.Addr.String() + " (from the host)"
	}
	return e.Addr.String()
}

// Outside is the upstream configuration of the embedded resolver.
type Outside struct {
	// Servers are queried in this order. The list may be empty.
	Servers []External
	// Timeout is how long clients wait for an answer (the timeout option of resolv.conf(5)), or 0 if it is not set.
	Timeout time.Duration
	// Stream is set by the use-vc option: the servers are queried only over TCP.
	Stream bool
}

// Container holds the facts that decide whether a name server is queried from the container or from the host.
type Container struct {
	// IPv4 and IPv6 say which address families the container has in its networks.
	IPv4, IPv6 bool
	// Local reports whether an address belongs to the host. A name server at such an address is queried from the host's
	// namespace, because the host's firewall may block containers. If Local is nil, no address counts as the host's.
	Local func(netip.Addr) bool
	// Ours reports whether a name server in the host's resolv.conf is one that this daemon runs for the host. Such a
	// server is omitted, because it answers for networks that the container is not on. Ours may be nil.
	Ours func(netip.Addr) bool
}

// Internal rewrites the file for a container that uses the embedded resolver. The listener parameter is the resolver's
// address in the container, and becomes the only name server.
//
// Internal returns the previous servers, for use as the resolver's upstreams. A server with the listener's address is
// omitted to avoid a loop, unless that server is queried from the host's namespace. If the host's resolv.conf lists no
// servers, the loopback address is used, as in libc.
//
// Options about how the host resolves names are dropped, unless they were configured for the container. If the ndots
// parameter is not negative and the remaining options do not set ndots, Internal adds an ndots option with that value.
// The option lets clients look up container names, which have no dots, without appending a search domain.
func (f *File) Internal(listener netip.Addr, ndots int, c Container) Outside {
	out := f.queryOptions()
	servers := f.Servers
	if len(servers) == 0 && !f.given {
		servers = []netip.Addr{loopback(true)}
	}
	for _, server := range servers {
		if here := server.Unmap(); here.IsUnspecified() && !f.given {
			// To libc and other programs, the unspecified address means the local machine.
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

// fromHost reports whether a server must be queried from the host's network namespace. It returns false for a loopback
// or link-local address that was configured for the container, because that address refers to the container's own
// namespace.
func (f *File) fromHost(server netip.Addr, c Container) bool {
	is4 := server.Unmap().Is4()
	lacks := (is4 && !c.IPv4) || (!is4 && !c.IPv6)
	if f.given {
		return lacks && server.Unmap().IsGlobalUnicast()
	}
	scoped := server.IsLoopback() || server.Zone() != "" || server.Unmap().IsLinkLocalUnicast()
	return lacks || scoped || (c.Local != nil && c.Local(server))
}

// queryOptions returns the timeout and use-vc options. Those given for the container override the host's.
func (f *File) queryOptions() (out Outside) {
	for _, option := range slices.Concat(f.replaced, f.Options) {
		if value, ok := strings.CutPrefix(option, "timeout:"); ok {
			if seconds, err := strconv.Atoi(value); err == nil {
				out.Timeout = time.Duration(min(max(seconds, 1), maxTimeout)) * time.Second
			}
		}
		out.Stream = out.Stream || option == "use-vc"
	}
	return out
}

// Values from resolv.conf(5): the default and maximum of the "timeout" option in seconds, and the default of the
// "attempts" option.
const (
	usualTimeout  = 5
	maxTimeout    = 30
	usualAttempts = 2
)

// dropHostOptions removes the resolv.conf options that apply only to the host's own lookups, such as ndots and rotate.
// It keeps "timeout" and "attempts" if they exceed the defaults, because programs in the container need the extra time
// too.
func (f *File) dropHostOptions(c Container) {
	var kept []string
	for _, option := range f.Options {
		name, value, _ := strings.Cut(option, ":")
		number, _ := strconv.Atoi(value)
		switch {
		case name == "ndots", name == "no-tld-query", name == "rotate", name == "use-vc",
			name == "no-aaaa" && c.IPv6, // no-aaaa would hide containers that have only IPv6 addresses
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

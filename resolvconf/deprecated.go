package resolvconf

import (
	"net/netip"

	"github.com/docker/libnetwork/internal/dns/resolvconf"
)

// Parse parses the content of a resolv.conf.
//
// Deprecated: Use GetNameservers, GetSearchDomains and GetOptions.
func Parse(content []byte) File { return *newFile(content) }

// Modified reports whether content differs from what Render wrote.
//
// Deprecated: Compare File.Hash.
func Modified(content []byte) bool { return resolvconf.Modified(content) }

// WriteFile writes a resolv.conf in place, so that bind mounts of it see the change.
//
// Deprecated: Use Build.
func WriteFile(path string, content []byte) error { return resolvconf.WriteFile(path, content) }

// current returns the parsed form of the file, updated with any changes that the caller has made to Servers, Search and
// Options.
func (f *File) current() *resolvconf.File {
	p := f.parsed
	p.Servers, p.Search, p.Options = f.Servers, f.Search, f.Options
	return &p
}

func (f *File) edit(change func(*resolvconf.File)) {
	p := f.current()
	change(p)
	f.parsed, f.Servers, f.Search, f.Options = *p, p.Servers, p.Search, p.Options
}

// Render returns the edited file, with a comment that names its source.
//
// Deprecated: Use Build.
func (f *File) Render(source string) []byte { return f.current().Render(source) }

// Override replaces the file's name servers, search domains and options. An empty argument leaves that list unchanged.
//
// Deprecated: Use Build.
func (f *File) Override(servers []netip.Addr, search, options []string) (err error) {
	f.edit(func(p *resolvconf.File) { err = p.Override(servers, search, options) })
	return err
}

// DropLoopback removes the name servers on the host's loopback interface.
//
// Deprecated: Use FilterResolvDNS.
func (f *File) DropLoopback() { f.edit((*resolvconf.File).DropLoopback) }

// DropIPv6 removes the IPv6 name servers.
//
// Deprecated: Use FilterResolvDNS.
func (f *File) DropIPv6() { f.edit((*resolvconf.File).DropIPv6) }

// External is an upstream name server, as File.Internal returns it.
type External struct {
	Addr netip.Addr
	// Host is true if the server must be queried from the host's namespace.
	Host bool
}

// String implements fmt.Stringer.
func (e External) String() string { return resolvconf.External{Addr: e.Addr, Host: e.Host}.String() }

// Internal replaces the file's name servers with the address of an embedded DNS server, given as the listener
// parameter. It returns the upstream servers to which that server should forward queries. It adds the ndots option if
// the file has none and the ndots argument is not negative.
//
// Deprecated: A controller does this for its sandboxes.
func (f *File) Internal(listener netip.Addr, ndots int) (upstreams []External) {
	f.edit(func(p *resolvconf.File) {
		for _, server := range p.Internal(listener, ndots, resolvconf.Container{IPv4: true, IPv6: true}).Servers {
			upstreams = append(upstreams, External{Addr: server.Addr, Host: server.Host})
		}
	})
	return upstreams
}

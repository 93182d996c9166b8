package membership

import (
	"hash/crc32"
	"net/netip"
	"slices"
	"sync/atomic"

	"github.com/docker/libnetwork/internal/cluster/membership/lineage"
)

// Current is the in-memory copy of this host's membership. The membership manager writes it. The engine, the etcd
// client and NAT traversal read it without locks, and so never call the manager. The zero Current is in no cluster.
type Current struct {
	host      atomic.Pointer[Host]
	access    atomic.Pointer[Access]
	endpoints atomic.Pointer[[]string]
	known     atomic.Pointer[lineage.Known]
	held      atomic.Pointer[error]
}

// Host returns this host's membership record, or nil outside a cluster. The caller must not modify the record.
func (c *Current) Host() *Host { return c.host.Load() }

// SetHost replaces this host's membership record. After SetHost(nil), Endpoints still returns the previous etcd
// endpoints, because open etcd clients may need them.
func (c *Current) SetHost(host *Host) {
	if host != nil {
		var endpoints []string
		for _, at := range host.Stores {
			endpoints = append(endpoints, at.String())
		}
		if len(endpoints) > 0 {
			first := slices.IndexFunc(host.Stores, func(at netip.AddrPort) bool { return at.Addr() == host.Address })
			if first < 0 {
				first = int(crc32.ChecksumIEEE([]byte(host.ID)) % uint32(len(endpoints)))
			}
			endpoints = slices.Concat(endpoints[first:], endpoints[:first])
		}
		c.endpoints.Store(&endpoints)
		c.known.Store(&host.Known)
	}
	c.host.Store(host)
}

// Credentials returns this host's membership record and the settings for connecting to etcd. The record is nil outside
// a cluster.
func (c *Current) Credentials() (*Host, Access) {
	host := c.Host()
	if access := c.access.Load(); access != nil {
		return host, *access
	}
	return host, Access{}.Knowing(lineage.Known{})
}

// Follow stores the settings for connecting to etcd, and returns them. Clients that use the returned settings always
// send the host's newest Known, even after it has changed. Call Follow before SetHost.
func (c *Current) Follow(host *Host, access Access) Access {
	c.known.Store(&host.Known)
	access.Known = func() lineage.Known { return *c.known.Load() }
	c.access.Store(&access)
	return access
}

// Endpoints returns the client endpoints of the voting etcd members, as host:port. A client tries the first one first.
// That is this host's own member, or else one that depends on the host's ID, so that the members share the load.
func (c *Current) Endpoints() []string {
	if endpoints := c.endpoints.Load(); endpoints != nil {
		return *endpoints
	}
	return nil
}

// Members returns the addresses of the voting etcd members, or nil outside a cluster.
func (c *Current) Members() (out []netip.Addr) {
	if host := c.Host(); host != nil {
		for _, at := range host.Stores {
			out = append(out, at.Addr())
		}
	}
	return out
}

// Toward returns the IP address of another cluster host, if one is known. The engine looks up the route to that host,
// and uses the route's source IP as this host's address.
func (c *Current) Toward() netip.Addr {
	host := c.Host()
	if host == nil {
		return netip.Addr{}
	}
	if host.NAT || host.Detour {
		return host.JoinServer.Addr()
	}
	for _, at := range host.Stores {
		if at.Addr() != host.Address {
			return at.Addr()
		}
	}
	for _, former := range host.Peers { // after a recovery this host is the only etcd member, so try the former members
		if former != host.Address {
			return former
		}
	}
	return host.LinkAddress() // no other host is known, so the only etcd member keeps its current address
}

// Held returns the reason why this host is kept out of the cluster, or nil if it is not.
func (c *Current) Held() error {
	if why := c.held.Load(); why != nil {
		return *why
	}
	return nil
}

// SetHeld records the reason why this host is kept out of the cluster: it may be a clone, or a file is damaged. Nil clears the reason.
func (c *Current) SetHeld(why error) { c.held.Store(&why) }

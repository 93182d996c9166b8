package flows

import (
	"net/netip"
	"slices"
)

const (
	// maxAddresses sizes the per-container cache of addresses from DNS answers. The cache has two generations, recent
	// and older, and each holds at most this many addresses.
	maxAddresses = 512
	// maxNames limits the names remembered for one address.
	maxNames = 8
)

// names caches the DNS names that a container recently resolved, by address. The zero value is empty.
type names struct {
	recent, older map[netip.Addr][]string
	// host is the set of addresses in the container's DNS answers that belonged to the host at the time of the answer.
	host map[netip.Addr]bool
}

func (n *names) setHost(address netip.Addr, is bool) {
	if !is {
		delete(n.host, address)
		return
	}
	if n.host == nil {
		n.host = make(map[netip.Addr]bool)
	}
	n.host[address] = true
}

// of returns the names that resolved to an address, the latest first. The returned slice is never modified.
func (n *names) of(address netip.Addr) []string {
	if found := n.recent[address]; found != nil {
		return found
	}
	return n.older[address]
}

func (n *names) add(name string, address netip.Addr) {
	all := n.of(address)
	if len(all) == 0 || all[0] != name {
		others := slices.DeleteFunc(slices.Clone(all), func(other string) bool { return other == name })
		all = append([]string{name}, others[:min(len(others), maxNames-1)]...)
	}
	if n.recent == nil || (len(n.recent) >= maxAddresses && n.recent[address] == nil) {
		n.recent, n.older = make(map[netip.Addr][]string), n.recent
	}
	n.recent[address] = all
}

package resolver

import (
	"slices"

	"github.com/miekg/dns"
)

// An alias or host name can be in a domain that other servers are authoritative for, such as a site's public domain. The
// server then overrides only the name's addresses, because ACME challenges and mail need the domain's other records.

// TasksLabel is the label that makes a service's name resolve to all of its backends instead of its VIP, as in Docker's
// "tasks.NAME".
const TasksLabel = "tasks"

// OfNetwork returns a variant of n whose View is authoritative for the names that end in a network's name.
func OfNetwork(n *Names, network string) *Names {
	variant := *n
	if key, valid := appendName(nil, network); valid {
		variant.network = string(lower(key))
	}
	return &variant
}

// isOutside reports whether a name is in a domain of other servers. That is so if it has a dot, and does not end in the
// name of one of the view's networks. A prefix such as "_http._tcp." or "tasks." does not count as a dot.
func (v *View) isOutside(name []byte) bool {
	rest := withoutUnderscoreLabels(name)
	if rest[0] == 0 {
		return false
	}

	first, parent := rest[1:1+rest[0]], rest[1+rest[0]:]
	if parent[0] == 0 {
		return false
	}
	if isTwoLabels := parent[1+parent[0]] == 0; isTwoLabels && string(first) == TasksLabel && v.knows(parent) {
		return false
	}

	return !slices.ContainsFunc(v.layers, func(n *Names) bool {
		return labelsBefore(rest, []byte(n.network)) > 0 || (n.domain != nil && labelsBefore(rest, n.domain.shownKey) > 0)
	})
}

// withoutUnderscoreLabels removes the labels such as _http._tcp from the start of a name.
func withoutUnderscoreLabels(name []byte) []byte {
	for name[0] > 0 && name[1] == '_' {
		name = name[1+int(name[0]):]
	}
	return name
}

// yields reports whether an upstream server's answer should replace the local one. As with Docker, that is never so for
// the addresses and the MX records of a name that the view has: mail for that name would leave the network.
func (v *View) yields(q *query) bool {
	switch q.kind {
	case dns.TypeA, dns.TypeAAAA, dns.TypeMX:
		if v.knows(q.name) {
			return false
		}
	case dns.TypeSRV:
		if len(v.services(q.name)) > 0 {
			return false
		}
	}

	_, isReverse := reverseAddr(q.name)
	return !isReverse && v.isOutside(q.name)
}

// isIsolated reports whether the client has only internal networks, so that none of its queries can be forwarded.
func (s *Server) isIsolated(upstreams []Upstream) bool {
	return len(upstreams) == 0 || (s.options.Isolated != nil && s.options.Isolated())
}

package resolver

import (
	"context"
	"slices"

	"github.com/miekg/dns"
)

func whyDetained() *reason {
	return &reason{code: dns.ExtendedErrorCodeNetworkError, text: "the container's own firewall or route stops the query; give it a server with --dns"}
}

// permitted returns the upstreams that may be queried for the client. If the container's own firewall or routes block
// DNS, it omits the upstreams that are queried from the host, because using them would bypass the block. The check must
// happen before the query is handed to the forwarder, which shares the host's queries and their answers among all
// clients.
func (s *Server) permitted(upstreams []Upstream) []Upstream {
	fromHost := func(u Upstream) bool { return u.Key == "" }
	if s.options.Detained == nil || !slices.ContainsFunc(upstreams, fromHost) || !s.options.Detained(s.ctx) {
		return upstreams
	}
	return slices.DeleteFunc(slices.Clone(upstreams), fromHost)
}

func (u *Upstream) barred(ctx context.Context) bool { return u.Barred != nil && u.Barred(ctx) }

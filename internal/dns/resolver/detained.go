package resolver

import (
	"context"
	"slices"

	"github.com/miekg/dns"
)

func whyDetained() *reason {
	return &reason{code: dns.ExtendedErrorCodeNetworkError, text: "the container's own firewall or route stops the query; give it a server with --dns"}
}

// permitted returns the upstreams that may be queried for the client: if the container's own firewall or routes block
// DNS, it drops those that are queried from the host. The check comes before a query is sent, because queries from the
// host, and their failures, are shared with other clients.
func (s *Server) permitted(upstreams []Upstream) []Upstream {
	fromHost := func(u Upstream) bool { return u.Key == "" }
	if s.options.Detained == nil || !slices.ContainsFunc(upstreams, fromHost) || !s.options.Detained(s.ctx) {
		return upstreams
	}
	return slices.DeleteFunc(slices.Clone(upstreams), fromHost)
}

func (u *Upstream) barred(ctx context.Context) bool { return u.Barred != nil && u.Barred(ctx) }

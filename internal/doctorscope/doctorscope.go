// Package doctorscope carries what a request asks doctor to check, so that the HTTP server need not link package diag.
package doctorscope

import "context"

type firewallOnly struct{}

// WithFirewallOnly asks for the checks of the host's firewall alone, which are quick and send no packet.
func WithFirewallOnly(ctx context.Context) context.Context {
	return context.WithValue(ctx, firewallOnly{}, true)
}

// FirewallOnly reports whether the context comes from WithFirewallOnly.
func FirewallOnly(ctx context.Context) bool { return ctx.Value(firewallOnly{}) != nil }

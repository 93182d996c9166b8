package kernel

import "net/netip"

// FlowCacheOptions configures the eBPF flow cache, which repeats for one second what the full path did to a packet of a
// flow. By default it serves only the tunnels that run through our WireGuard links.
type FlowCacheOptions struct {
	// Off leaves the cache out altogether.
	Off bool
	// Uplinks extends the cache to the host's uplinks: to all tunnels, and to the TCP connections that the host routes
	// for containers.
	Uplinks bool
	// File records the conntrack sysctls as they were before Uplinks changed them. It must last until the next boot.
	File string
	// Subnets and MarkMask select the connections that the previous daemon may have cached. A connection matches if one of
	// its addresses is in Subnets, or if its conntrack mark has a bit of MarkMask.
	Subnets  []netip.Prefix
	MarkMask uint32
}

// FlowCache says where the flow cache is in use.
type FlowCache struct {
	// Unavailable is the reason why the host has no cache at all, or nil.
	Unavailable error
	// Suspended is the reason why FlowCacheOptions.Uplinks has no effect at present, or nil.
	Suspended error
	// WireGuard and Uplinks name the links that have the cache's programs, and Tunnels the VXLAN links that it serves.
	// They are sorted.
	WireGuard, Uplinks, Tunnels []string
	// Skipped has the reason why a link is left out, by name.
	Skipped map[string]string
}

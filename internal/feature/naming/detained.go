package naming

import (
	"context"
	"net/netip"
)

// Detention says whether the host holds back a sandbox's DNS queries, because the sandbox's own firewall or routes stop them.
type Detention int

// Detentions.
const (
	// NotDetained means that the host asks wherever it would.
	NotDetained Detention = iota
	// PartlyDetained means that the host does not ask some servers, but the sandbox itself still tries at least one.
	PartlyDetained
	// Detained means that no server is asked, so external names fail unless they are cached.
	Detained
)

// Detention makes the checks that the sandbox's DNS server makes on a cache miss. They send empty datagrams with a TTL of 1.
func (f *Feature) Detention(ctx context.Context, sandboxID string) Detention {
	b, sb := f.known(sandboxID), f.View().Sandbox(sandboxID)
	if b == nil || sb == nil || !b.serves() || engineNamespace(sb) != "" || sb.Access.Kind != "" {
		return NotDetained
	}
	hostOnly, own, barred := false, false, false
	for _, u := range b.nameServers() {
		hostOnly, own = hostOnly || u.Key == "", own || u.Key != ""
		barred = barred || u.Fallback != nil && u.Fallback.Barred(ctx)
	}
	switch detained := hostOnly && b.detained(sb, netip.Addr{})(ctx); {
	case detained && !own:
		return Detained
	case detained, barred:
		return PartlyDetained
	}
	return NotDetained
}

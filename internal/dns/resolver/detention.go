package resolver

// Detention says whether the host declines to forward a sandbox's DNS queries from the host's own namespace, because
// that would bypass a firewall rule or route in the sandbox that blocks them.
type Detention int

// Values of Detention.
const (
	// NotDetained means that the host forwards queries as usual.
	NotDetained Detention = iota
	// PartlyDetained means that the host skips some servers, but at least one is still queried from the sandbox.
	PartlyDetained
	// Detained means that no server is queried, so external names fail unless they are cached.
	Detained
)

package resolver

// Detention says whether the host holds back a sandbox's DNS queries, because the sandbox's own firewall or routes stop them.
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

package resolver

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

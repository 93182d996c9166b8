package resolver

// Detention says whether the host refuses to forward a sandbox's DNS queries. The host refuses if the sandbox's own
// firewall or routes block DNS, because sending the queries from the host's namespace would bypass that block.
type Detention int

// Values of Detention.
const (
	// NotDetained means that the host forwards queries as usual.
	NotDetained Detention = iota
	// PartlyDetained means that the host skips some servers, but at least one is still queried from the sandbox.
	PartlyDetained
	// Detained means that the host forwards none of the sandbox's queries to upstream servers. Lookups of external
	// names then fail, unless the answer is cached.
	Detained
)

package resolver

// Detention says whether the host refuses to forward a sandbox's DNS queries. The host refuses if the sandbox's own
// firewall or routes block DNS, because sending the queries from the host's namespace would bypass that block.
type Detention int

// Values of Detention.
const (
	// NotDetained means that the host forwards the sandbox's DNS queries without restriction.
	NotDetained Detention = iota
	// PartlyDetained means that the host refuses to forward the sandbox's queries to some upstream servers. At least
	// one other server is still queried from inside the sandbox.
	PartlyDetained
	// Detained means that the host forwards none of the sandbox's queries to upstream servers. Lookups of external
	// names then fail, unless the answer is cached.
	Detained
)

package httpapi

import (
	"cmp"
	"net/netip"
	"slices"
	"time"
)

// Verdicts of flows.
const (
	// FlowAllowed says that no policy dropped the flow, not that it was answered.
	FlowAllowed = "allowed"
	FlowDropped = "dropped"
	// FlowAudited is for flows that an audit policy would drop if it were enforced.
	FlowAudited = "audited"
)

// FlowLookup is the Protocol of a DNS lookup that policies do not allow, or of one for other records than addresses.
const FlowLookup = "dns"

// Flow is all connections from one source to one destination and port that had the same verdict.
type Flow struct {
	// ID stays the same while Count grows.
	ID   string  `json:"id"`
	From FlowEnd `json:"from"`
	To   FlowEnd `json:"to"`
	// Protocol is "tcp", "udp", "sctp", "icmp", an IANA number, or FlowLookup.
	Protocol string `json:"protocol"`
	Port     uint16 `json:"port,omitempty"`
	Verdict  string `json:"verdict"`
	// Policies decided, as NAME.NETWORK: for a drop, those that select the container.
	Policies []string  `json:"policies"`
	Count    uint64    `json:"count"`
	First    time.Time `json:"first"`
	Last     time.Time `json:"last"`
	// RecordType is that of an answered lookup, such as "SRV", "TXT" or "MX".
	RecordType string `json:"record_type,omitempty"`
}

// FlowEnd is the source or the destination of a Flow.
type FlowEnd struct {
	// Name is the container's, a DNS name, "host", or else the address.
	Name string `json:"name"`
	// Address is the last one that was used. A lookup has none.
	Address netip.Addr `json:"address,omitzero"`
	// Domains are the DNS names that the source has resolved to the address, the latest first.
	Domains []string `json:"domains,omitempty"`
	// IsHost says that the address is one of the container's host, which no DNS name opens.
	IsHost bool `json:"is_host,omitempty"`
	// The fields below are for containers. Host is the name of its host in a cluster.
	Container string `json:"container_id,omitempty"`
	Host      string `json:"host,omitempty"`
	HostID    string `json:"host_id,omitempty"`
	Network   string `json:"network,omitempty"`
	// Service is one that the destination is a backend of.
	Service string `json:"service,omitempty"`
	// Selector has labels by which a policy of Network can name the container.
	Selector map[string]string `json:"selector,omitempty"`
	// SelectedIn are the networks in which the container has the labels that the request asked for.
	SelectedIn []string `json:"selected_in,omitempty"`
}

// FlowReport is what the hosts have seen.
type FlowReport struct {
	// Flows are sorted by their Last. A host adds a few hundred at most.
	Flows []Flow     `json:"flows"`
	Hosts []FlowHost `json:"hosts"`
	// Cursor, as the parameter "after", asks for the flows that change after this report.
	Cursor string `json:"cursor"`
	// More says that a host has more flows than one report takes; Cursor leads to them.
	More bool `json:"more"`
}

// Compact sorts the flows, and joins those with one ID: the hosts of both ends report the same connections, and a later report
// repeats a flow that has grown.
func (r *FlowReport) Compact() {
	slices.SortFunc(r.Flows, func(a, b Flow) int { return cmp.Or(cmp.Compare(a.ID, b.ID), cmp.Compare(b.Count, a.Count)) })
	out := r.Flows[:0]
	for _, f := range r.Flows {
		if len(out) == 0 || out[len(out)-1].ID != f.ID {
			out = append(out, f)
			continue
		}
		for _, policy := range f.Policies {
			if kept := &out[len(out)-1]; !slices.Contains(kept.Policies, policy) {
				kept.Policies = append(slices.Clip(kept.Policies), policy)
			}
		}
	}
	slices.SortStableFunc(out, func(a, b Flow) int { return a.Last.Compare(b.Last) })
	r.Flows = out
}

// FlowHost is a host's part in a request about flows.
type FlowHost struct {
	// Name is empty outside a cluster.
	Name string `json:"name"`
	ID   string `json:"id"`
	// Missed counts the connections and dropped packets that no flow shows, because a limit was reached.
	Missed     uint64          `json:"missed"`
	Recordings []FlowRecording `json:"recordings"`
	// Error says why the host has no part, or an incomplete one.
	Error string `json:"error,omitempty"`
}

// FlowRecording has the allowed connections of containers recorded. Drops are recorded without one. It ends with the daemon.
type FlowRecording struct {
	// Name is 1 to 63 letters, digits, '-' and '_'. A recording replaces another of its name.
	Name string `json:"name"`
	// Container is a name or an ID, and For has labels. With neither, all containers are recorded.
	Container string            `json:"container,omitempty"`
	For       map[string]string `json:"for,omitempty"`
	// Seconds is how long it goes on; a week at most.
	Seconds int `json:"seconds"`
}

package httpapi

import (
	"cmp"
	"net/netip"
	"slices"
	"time"
)

// Verdicts of flows.
const (
	// FlowAllowed means that no policy dropped the flow. It does not imply that the destination answered.
	FlowAllowed = "allowed"
	FlowDropped = "dropped"
	// FlowAudited means that the flow was let through, but a policy in audit mode would drop it if it were enforced.
	FlowAudited = "audited"
)

// FlowLookup is the Flow.Protocol of a DNS query. A query is reported as a flow if policies do not allow it, or if it
// asks for a record type other than an address.
const FlowLookup = "dns"

// Flow aggregates the connections from one source to one destination and port that had the same verdict.
type Flow struct {
	// ID identifies the flow across reports. It stays the same as more connections are counted.
	ID string `json:"id"`
	// From is the end that opened the connections.
	From FlowEnd `json:"from"`
	// To is the end that they were addressed to.
	To FlowEnd `json:"to"`
	// Protocol is "tcp", "udp", "sctp", "icmp", an IANA number, or FlowLookup.
	Protocol string `json:"protocol"`
	// Port is the destination port, if the protocol has ports.
	Port uint16 `json:"port,omitempty"`
	// Verdict is FlowAllowed, FlowDropped or FlowAudited.
	Verdict string `json:"verdict"`
	// Policies lists the policies that decided the verdict, as NAME.NETWORK. For a dropped flow, these are the policies
	// that apply to the container, none of which allowed the flow.
	Policies []string `json:"policies"`
	// Count is the number of connections.
	Count uint64 `json:"count"`
	// First is the time of the first connection.
	First time.Time `json:"first"`
	// Last is the time of the latest connection.
	Last time.Time `json:"last"`
	// RecordType is the DNS record type of an answered lookup, such as "SRV", "TXT" or "MX".
	RecordType string `json:"record_type,omitempty"`
}

// FlowEnd is the source or the destination of a Flow.
type FlowEnd struct {
	// Name is a container name, a DNS name, "host", or otherwise the address.
	Name string `json:"name"`
	// Address is the IP address of this end in the flow's most recent connection. It is zero for a DNS lookup.
	Address netip.Addr `json:"address,omitzero"`
	// Domains are the DNS names that resolved to Address in lookups by the flow's source, most recent first.
	Domains []string `json:"domains,omitempty"`
	// IsHost is true if Address belongs to the host on which the container runs. A rule for a DNS name in an egress
	// policy never allows a host address, even if the name resolves to one.
	IsHost bool `json:"is_host,omitempty"`
	// Container is the container's ID. It and the following fields are set only if this end is a container.
	Container string `json:"container_id,omitempty"`
	// Host names the container's host, in a cluster.
	Host string `json:"host,omitempty"`
	// HostID is the ID of the container's host, in a cluster.
	HostID string `json:"host_id,omitempty"`
	// Network names the container's network.
	Network string `json:"network,omitempty"`
	// Service names a service that the destination is a backend of.
	Service string `json:"service,omitempty"`
	// Selector holds container labels with which a policy in the container's network can select this container.
	Selector map[string]string `json:"selector,omitempty"`
	// SelectedIn lists the networks in which the container matches the request's label selector.
	SelectedIn []string `json:"selected_in,omitempty"`
}

// FlowReport is the response of GET /flows: the flows that the hosts have observed.
type FlowReport struct {
	// Flows are sorted by the time of their last connection. Each host contributes at most a few hundred.
	Flows []Flow `json:"flows"`
	// Hosts has the status of each host that was asked.
	Hosts []FlowHost `json:"hosts"`
	// Cursor can be passed as the "after" parameter to get only the flows that change after this report.
	Cursor string `json:"cursor"`
	// More is true if a host has more flows than fit into one report. Use Cursor to fetch them.
	More bool `json:"more"`
}

// Compact sorts the flows and merges those with the same ID. Duplicates occur because the hosts at both ends report the
// same connections, and because a later report repeats a flow whose count has grown.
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

// FlowHost is one host's status in a response about flows.
type FlowHost struct {
	// Name is the host's name; empty outside a cluster.
	Name string `json:"name"`
	// ID is the host's ID.
	ID string `json:"id"`
	// Missed counts the connections and dropped packets that are missing from the reported flows, because the host
	// reached a logging or storage limit.
	Missed uint64 `json:"missed"`
	// Recordings are the recordings that run on the host.
	Recordings []FlowRecording `json:"recordings"`
	// Error says why the host's data is missing or incomplete.
	Error string `json:"error,omitempty"`
}

// FlowRecording requests that containers' allowed connections be recorded. Drops are always recorded. A recording ends
// when the daemon exits.
type FlowRecording struct {
	// Name is 1 to 63 letters, digits, '-' and '_'. A new recording replaces an existing one with the same name.
	Name string `json:"name"`
	// Container selects the container to record, by name or ID. If both this field and the For field are empty, all
	// containers are recorded.
	Container string `json:"container,omitempty"`
	// For selects the containers to record by their labels.
	For map[string]string `json:"for,omitempty"`
	// Seconds is the duration of the recording, at most one week.
	Seconds int `json:"seconds"`
}

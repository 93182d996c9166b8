package cnm

import (
	"encoding/json"
	"slices"
	"time"
)

// storedEgress is the JSON form of Egress, laid out for compatibility with an older release (0.3.0). That
// release reads only Allow and Audit. If Allow held a destination that it cannot parse, it would enforce none of the
// network's policies. Newer kinds of destination are therefore kept out of Allow, and the older release enforces the
// policy without them.
type storedEgress struct {
	// Allow holds the destinations that every release can parse.
	Allow []Destination `json:"allow,omitempty"`
	Audit bool          `json:"audit,omitempty"`
	// Destinations holds all destinations, including kinds that older releases cannot parse. It is empty if the Allow
	// field already lists every destination.
	Destinations []Destination `json:"destinations,omitempty"`
	KeepOpen     time.Duration `json:"keepOpen,omitempty"`
}

// isRecent reports whether the destination uses an option that only hosts with CanEgressOptions understand.
func (d Destination) isRecent() bool { return d.Lookup || d.Network != "" }

// MarshalJSON implements json.Marshaler.
func (e Egress) MarshalJSON() ([]byte, error) {
	out := storedEgress{Allow: e.Allow, Audit: e.Audit, KeepOpen: e.KeepOpen}
	if slices.ContainsFunc(e.Allow, Destination.isRecent) {
		out.Allow, out.Destinations = slices.DeleteFunc(slices.Clone(e.Allow), Destination.isRecent), e.Allow
	}
	return json.Marshal(out)
}

// UnmarshalJSON implements json.Unmarshaler.
func (e *Egress) UnmarshalJSON(text []byte) error {
	var in storedEgress
	if err := json.Unmarshal(text, &in); err != nil {
		return err
	}
	if len(in.Destinations) > 0 {
		in.Allow = in.Destinations
	}
	*e = Egress{Allow: in.Allow, Audit: in.Audit, KeepOpen: in.KeepOpen}
	return nil
}

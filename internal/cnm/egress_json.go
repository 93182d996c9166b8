package cnm

import (
	"encoding/json"
	"slices"
	"time"
)

// storedEgress is the JSON form of Egress. It keeps the newer kinds of destination out of Allow, because the release at
// commit 52b1347 would fail to parse them and then enforce none of the network's policies. That release reads only Allow
// and Audit, so it still enforces the policy, with fewer allowed destinations.
type storedEgress struct {
	// Allow holds the destinations that every release can parse.
	Allow []Destination `json:"allow,omitempty"`
	Audit bool          `json:"audit,omitempty"`
	// Destinations holds all destinations. It is empty if Allow already has them all.
	Destinations []Destination `json:"destinations,omitempty"`
	KeepOpen     time.Duration `json:"keepOpen,omitempty"`
}

// isRecent reports whether the destination uses an option that only hosts with EgressOptionsFormat or later understand.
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

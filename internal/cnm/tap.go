package cnm

import (
	"math"
	"strings"
)

// Tap holds the settings of the tap through which a VM uses a sandbox's addresses.
type Tap struct {
	// Owner is the ID of the user who may attach to the tap without CAP_NET_ADMIN.
	Owner int `json:"owner,omitempty"`
}

// checkTap validates the settings of a sandbox that routes for a VM.
func (s *Sandbox) checkTap() error {
	switch {
	case s.Tap == nil:
		return nil
	case s.Namespace.Kind != Own:
		return invalid("tap: needs a network namespace that the engine creates; start the monitor in that one")
	case s.Tap.Owner < 0 || int64(s.Tap.Owner) >= math.MaxUint32:
		return invalid("tap: owner %d: is not a user ID", s.Tap.Owner)
	case strings.ContainsAny(s.Hostname, `:"`):
		return invalid("host name %q: must not hold colons or quotes, because it is part of the guest's kernel command line", s.Hostname)
	}
	return nil
}

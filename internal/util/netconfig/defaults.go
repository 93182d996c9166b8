package netconfig

import (
	"maps"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
)

// AddDefaults adds to n.Options each default that n does not set, and lists its key in n.DefaultedOptions. It modifies
// n, so call it before the network is stored.
func AddDefaults(n *cnm.Network, defaults map[string]string) {
	if len(defaults) == 0 {
		return
	}

	options := make(map[string]string) // the request's own map belongs to the caller
	maps.Copy(options, n.Options)
	for _, key := range slices.Sorted(maps.Keys(defaults)) {
		if !HasOption(n, key) {
			options[key] = defaults[key]
			n.DefaultedOptions = append(n.DefaultedOptions, key)
		}
	}
	n.Options = options
}

// SplitOptions returns the options that a network's creator asked for, and those that AddDefaults added.
func SplitOptions(n *cnm.Network) (requested, defaults map[string]string) {
	requested = make(map[string]string)
	defaults = make(map[string]string)
	for key, value := range n.Options {
		if slices.Contains(n.DefaultedOptions, key) {
			defaults[key] = value
		} else {
			requested[key] = value
		}
	}
	return requested, defaults
}

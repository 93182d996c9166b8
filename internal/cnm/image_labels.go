package cnm

import (
	"maps"
	"slices"
	"strings"
)

// ImageLabels says which of a container's labels come from its image. A runtime merges them, so a label that the operator has set to
// the image's value counts as the image's.
type ImageLabels struct {
	// Known says that the image was read, and Keys has its labels. Otherwise any label may be the image's.
	Known bool     `json:"known,omitempty"`
	Keys  []string `json:"keys,omitempty"`
	// Distrusted says that the image's labels grant nothing.
	Distrusted bool `json:"distrusted,omitempty"`
}

// distrustedPrefix is put before the keys of distrusted labels, so that no host takes them for a source or a destination. No runtime
// can report a label with this prefix.
const distrustedPrefix = "dnet.image."

// key returns the key by which policies know a label.
func (i ImageLabels) key(label string) string {
	if i.Distrusted && (!i.Known || slices.Contains(i.Keys, label)) {
		return distrustedPrefix + label
	}
	return label
}

// withImageLabels returns the labels with the distrusted ones under their own keys.
func withImageLabels(labels map[string]string) map[string]string {
	var out map[string]string
	for key, value := range labels {
		own, distrusted := strings.CutPrefix(key, distrustedPrefix)
		if _, overridden := labels[own]; !distrusted || overridden {
			continue
		}
		if out == nil {
			out = maps.Clone(labels)
		}
		out[own] = value
	}
	if out == nil {
		return labels
	}
	return out
}

// AppliesTo reports whether a policy of the network selects a container. A distrusted label counts only if no policy of the same
// direction selects the container without it: then it closes the container, and otherwise it would open it further.
func AppliesTo(n *Network, p *Policy, labels map[string]string) bool {
	if Selected(p.To, labels) {
		return true
	}
	return Selected(p.To, withImageLabels(labels)) && !slices.ContainsFunc(n.Policies, func(other Policy) bool {
		return (other.Egress == nil) == (p.Egress == nil) && (other.Egress == nil || !other.Egress.Audit) && Selected(other.To, labels)
	})
}

// selectsNone reports whether a policy's target matches no container, even by distrusted labels.
func selectsNone(to map[string]string, containers []map[string]string) bool {
	return !slices.ContainsFunc(containers, func(has map[string]string) bool { return Selected(to, withImageLabels(has)) })
}

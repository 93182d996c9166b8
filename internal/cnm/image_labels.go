package cnm

import (
	"maps"
	"slices"
	"strings"
)

// ImageLabels records which of a container's labels come from its image. Runtimes merge image and container labels, so a
// container label with the same key and value as an image label counts as coming from the image.
type ImageLabels struct {
	// Known is true if the image could be inspected; Keys then lists its label keys. Otherwise any label may come from
	// the image.
	Known bool     `json:"known,omitempty"`
	Keys  []string `json:"keys,omitempty"`
	// Distrusted is true if the image's labels must not grant access in policies.
	Distrusted bool `json:"distrusted,omitempty"`
	// Kept is true if they grant access only because the container is older than the host's distrust of images.
	Kept bool `json:"kept,omitempty"`
}

// distrustedPrefix is prepended to the keys of labels that come from an untrusted image. The prefix keeps such labels
// from matching a policy's allowed sources or destinations, on any host. A container runtime cannot report a label that
// already has this prefix.
const distrustedPrefix = "dnet.image."

// key returns the key under which policies see a label: with distrustedPrefix if the label is distrusted.
func (i ImageLabels) key(label string) string {
	if i.Distrusted && (!i.Known || slices.Contains(i.Keys, label)) {
		return distrustedPrefix + label
	}
	return label
}

// withImageLabels returns a container's labels as if its image were trusted. For each key that starts with
// distrustedPrefix, the result also has that label without the prefix. An existing label is never overwritten.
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

// AppliesTo reports whether policy p of network n selects a container with the given labels.
//
// Labels from an untrusted image are only a fallback. They are ignored if an enforced policy of the same direction
// (ingress or egress) matches the container's trusted labels. An image can thus restrict its container, but never give
// the container more access.
func AppliesTo(n *Network, p *Policy, labels map[string]string) bool {
	if Selected(p.To, labels) {
		return true
	}
	return Selected(p.To, withImageLabels(labels)) && !slices.ContainsFunc(n.Policies, func(other Policy) bool {
		return (other.Egress == nil) == (p.Egress == nil) && (other.Egress == nil || !other.Egress.Audit) && Selected(other.To, labels)
	})
}

// selectsNone reports whether the label selector "to" matches none of the containers. Labels from untrusted images are
// included in the comparison.
func selectsNone(to map[string]string, containers []map[string]string) bool {
	return !slices.ContainsFunc(containers, func(has map[string]string) bool { return Selected(to, withImageLabels(has)) })
}

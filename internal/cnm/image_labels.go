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
}

// distrustedPrefix is prepended to the keys of labels that come from an untrusted image, so that such labels never make
// a container an allowed source or destination of a policy, on any host. No runtime can report a label with this prefix.
const distrustedPrefix = "dnet.image."

// key returns the key under which policies see a label: with distrustedPrefix if the label is distrusted.
func (i ImageLabels) key(label string) string {
	if i.Distrusted && (!i.Known || slices.Contains(i.Keys, label)) {
		return distrustedPrefix + label
	}
	return label
}

// withImageLabels returns the labels with each untrusted image label (one with distrustedPrefix) also added under its
// original key, unless that key is already set.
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

// AppliesTo reports whether policy p of network n selects a container with these labels. If p matches only through a
// label from an untrusted image, it applies only if no other policy of the same direction (ingress or egress) matches
// the trusted labels. An image can thus restrict its container, but never give it more access.
func AppliesTo(n *Network, p *Policy, labels map[string]string) bool {
	if Selected(p.To, labels) {
		return true
	}
	return Selected(p.To, withImageLabels(labels)) && !slices.ContainsFunc(n.Policies, func(other Policy) bool {
		return (other.Egress == nil) == (p.Egress == nil) && (other.Egress == nil || !other.Egress.Audit) && Selected(other.To, labels)
	})
}

// selectsNone reports whether a policy's selector matches none of the containers, even counting the labels that come
// from untrusted images.
func selectsNone(to map[string]string, containers []map[string]string) bool {
	return !slices.ContainsFunc(containers, func(has map[string]string) bool { return Selected(to, withImageLabels(has)) })
}

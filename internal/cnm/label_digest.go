package cnm

import (
	"crypto/sha256"
	"encoding/base64"
	"strings"
)

// Labels often hold secrets, such as the password hashes of a reverse proxy. Other hosts need a container's labels only to match
// selectors, so the cluster store gets a digest in place of each value that they need not read.

// digestPrefix begins the digest of a label's value.
const digestPrefix = "digest:"

func digestValue(value string) string {
	const digestBytes = 16
	sum := sha256.Sum256([]byte(value))
	return digestPrefix + base64.RawURLEncoding.EncodeToString(sum[:digestBytes])
}

// IsDigest reports whether the value of a remote container's label is a digest.
func IsDigest(value string) bool { return strings.HasPrefix(value, digestPrefix) }

// hasValue reports whether a label, which may be a digest, has the value that a selector wants.
func hasValue(label, want string) bool {
	return label == want || (IsDigest(label) && label == digestValue(want))
}

// isPublicLabel reports whether other hosts read the value of a label: to identify a container, or to suggest a policy for it.
func isPublicLabel(key string) bool {
	switch key {
	case LabelName, LabelCNIContainer, LabelCNIName, LabelPodmanName, LabelComposeProject, LabelComposeService, labelComposeContainer:
		return true
	case "app", "role", "tier":
		return true
	}
	return strings.HasPrefix(key, "dnet.")
}

// ShareLabels returns a container's labels as other hosts get them.
func ShareLabels(labels map[string]string) map[string]string {
	shared := make(map[string]string, len(labels))
	for key, value := range labels {
		if !isPublicLabel(strings.TrimPrefix(key, distrustedPrefix)) {
			value = digestValue(value)
		}
		shared[key] = value
	}
	return shared
}

// PeerSelectors returns the labels of the sources or destinations that a policy allows.
func (p *Policy) PeerSelectors() (out []map[string]string) {
	for _, peer := range p.From {
		out = append(out, peer.Labels)
	}
	if p.Egress != nil {
		for _, d := range p.Egress.Allow {
			out = append(out, d.Labels)
		}
	}
	return out
}

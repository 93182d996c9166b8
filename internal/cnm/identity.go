package cnm

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Identity sums up the names and labels of a runtime's container on one network. Unlike [RightsOf], it leaves out the IDs
// that change with each start. A field is empty until the runtime has reported it.
type Identity struct {
	// Name is the container's name.
	Name string `json:"name,omitempty"`
	// Labels is a digest of the container's own labels.
	Labels string `json:"labels,omitempty"`
	// Access is a digest of all names and labels by which DNS, services and policies match the endpoint.
	Access string `json:"access,omitempty"`
}

// IdentityOf returns what is known of the identity of an endpoint's container. The sandbox may be nil.
func IdentityOf(ep *Endpoint, sb *Sandbox) Identity {
	if sb == nil {
		return Identity{}
	}

	out := Identity{Name: RuntimeName(sb, []*Endpoint{ep})}
	isReported := sb.Runtime.ID != "" && ep.Labels[LabelRuntimeLabels] != LabelsPending
	if isReported || len(sb.Runtime.Labels) > 0 {
		out.Labels = digestLabels(sb.Runtime.Labels)
	}
	if !isReported {
		return out
	}

	labels := LabelsOf(ep, sb)
	maps.DeleteFunc(labels, func(key, _ string) bool { return strings.HasPrefix(key, "dnet.plugin.") || key == LabelCNIContainer })

	isID := func(name string) bool { return name == sb.Runtime.ID || name == NameOfContainer(sb.Runtime.ID) }
	names := slices.DeleteFunc(strings.Split(ep.names(), "\n"), isID)
	if labels[LabelName] == ep.names() { // otherwise the container has a label of that name
		delete(labels, LabelName)
	}
	labels["\nnames"] = strings.Join(slices.Sorted(slices.Values(names)), "\n") // no label has this key

	out.Access = digestLabels(labels)
	return out
}

// IsComplete reports whether the runtime has reported all of the container's names and labels.
func (i Identity) IsComplete() bool { return i.Access != "" }

// Contradicts reports whether the known fields of i differ from those of a complete identity.
func (i Identity) Contradicts(other Identity) bool {
	differs := func(own, others string) bool { return own != "" && own != others }
	return differs(i.Name, other.Name) || differs(i.Labels, other.Labels) || differs(i.Access, other.Access)
}

// digestLabels returns a hash of a set of labels.
func digestLabels(labels map[string]string) string {
	sum := sha256.New()
	for _, key := range slices.Sorted(maps.Keys(labels)) {
		_, _ = fmt.Fprintf(sum, "%q=%q,", key, labels[key])
	}
	return hex.EncodeToString(sum.Sum(nil)[:16])
}

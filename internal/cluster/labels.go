package cluster

import "github.com/docker/libnetwork/internal/cnm"

// ContainerLabels returns the labels of each container of a network: those of this host, and those among the remote endpoints.
func ContainerLabels(v *cnm.View, networkID string, remote []*Place) (out []map[string]string) {
	for _, ep := range v.EndpointsOf(networkID) {
		if ep.SandboxID != "" {
			out = append(out, cnm.LabelsOf(ep, v.Sandbox(ep.SandboxID)))
		}
	}
	for _, p := range remote {
		if len(p.Labels) > 0 && !p.Service {
			out = append(out, p.Labels)
		}
	}
	return out
}

package cluster

import "github.com/docker/libnetwork/internal/cnm"

// ContainerLabels returns the labels of each container in a network. Local containers are read from the view v. The
// remote parameter lists the network's endpoints on other hosts.
func ContainerLabels(v *cnm.View, networkID string, remote []*RemoteEndpoint) (out []map[string]string) {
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

// PolicyWarnings returns a function that checks a policy of network n, and returns warnings such as a selector that
// matches no container. The remote callback must return a network's endpoints on other hosts.
func PolicyWarnings(v *cnm.View, n *cnm.Network, remote func(networkID string) []*RemoteEndpoint) func(*cnm.Policy) []string {
	warnings := TypedPolicyWarnings(v, n, remote)
	return func(p *cnm.Policy) (out []string) {
		for _, w := range warnings(p) {
			out = append(out, w.Text)
		}
		return out
	}
}

// TypedPolicyWarnings is like PolicyWarnings, but the function that it returns also gives the cause of each warning.
func TypedPolicyWarnings(v *cnm.View, n *cnm.Network, remote func(networkID string) []*RemoteEndpoint) func(*cnm.Policy) []cnm.Warning {
	containers := func(id string) []map[string]string { return ContainerLabels(v, id, remote(id)) }
	own := containers(n.ID)
	return func(p *cnm.Policy) (out []cnm.Warning) {
		for _, text := range n.PolicyWarnings(p, own) {
			out = append(out, cnm.Warning{Cause: cnm.Unmatched, Text: text})
		}
		return append(out, v.EgressWarnings(n, p, containers)...)
	}
}

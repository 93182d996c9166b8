package httpapi

import "time"

// Policy says who may reach containers of a network.
type Policy struct {
	Name      string `json:"name"`
	Network   string `json:"network"`
	NetworkID string `json:"network_id"`
	PolicyRule
	// Containers are those of this host that the policy selects, by the names of their endpoints.
	Containers []string  `json:"containers"`
	Created    time.Time `json:"created"`
	// Warnings name the selectors that match no container on any host.
	Warnings []string `json:"warnings,omitempty"`
}

// PolicyRule is what a policy says. Everybody reaches a container that no policy selects, and only those whom one of its policies names
// reach one that is selected. Answers always do.
type PolicyRule struct {
	// To has the labels that a container must have to be selected, all of them; without any the policy selects the whole network.
	To map[string]string `json:"to,omitempty"`
	// From are those who may: labels of containers in the network, such as "app=web" or "app=web,tier=front"; addresses and subnets, such
	// as "10.0.0.0/8"; "network:NAME" for the subnets of a network; "all" for everybody. "none" or an empty list allows no source.
	From []string `json:"from"`
	// Ports are those that they may reach, such as "80/tcp", "8000-8100/udp" or "icmp"; none are all, of all protocols.
	Ports  []string          `json:"ports,omitempty"`
	Labels map[string]string `json:"labels,omitempty"`
	// Egress makes it an egress policy, which has no To, From or Ports.
	Egress *EgressRule `json:"egress,omitempty"`
}

// PolicyCreate asks for a policy.
type PolicyCreate struct {
	// Name is unique in the network: up to 63 letters, digits, '-' and '_'.
	Name string `json:"name"`
	// Network is the name or the id of a network; empty is the daemon's default one.
	Network string `json:"network,omitempty"`
	PolicyRule
}

package httpapi

import "time"

// Policy describes a network policy and the containers that it selects.
type Policy struct {
	// Name is the policy's name, which is unique in its network.
	Name string `json:"name"`
	// Network is the network's name.
	Network string `json:"network"`
	// NetworkID is the network's ID.
	NetworkID string `json:"network_id"`
	PolicyRule
	// Containers lists the endpoint names of the containers on this host that the policy selects.
	Containers []string `json:"containers"`
	// Created is when the object was created.
	Created time.Time `json:"created"`
	// Warnings name the selectors that match no container on any host.
	Warnings []string `json:"warnings,omitempty"`
}

// PolicyRule is the rule of a policy. A container that no policy selects accepts all traffic. A selected container
// accepts only the sources that one of its policies allows, and replies to its own connections.
type PolicyRule struct {
	// To selects the containers that the policy protects: those that have all of these labels. If it is empty, the
	// policy selects the whole network.
	To map[string]string `json:"to,omitempty"`
	// From lists the allowed sources: labels of containers in the network, such as "app=web" or "app=web,tier=front";
	// addresses and subnets, such as "10.0.0.0/8"; "network:NAME" for the subnets of a network; or "all" for any
	// source. "none" or an empty list allows no source.
	From []string `json:"from"`
	// Ports lists the allowed ports, such as "80/tcp", "8000-8100/udp" or "icmp". An empty list allows all ports and
	// protocols.
	Ports []string `json:"ports,omitempty"`
	// Labels are the user's key-value metadata.
	Labels map[string]string `json:"labels,omitempty"`
	// Egress, if set, makes this an egress policy. To, From and Ports must then be empty.
	Egress *EgressRule `json:"egress,omitempty"`
}

// PolicyCreate is the body of POST /policies and POST /egress-policies.
type PolicyCreate struct {
	// Name is unique in the network: up to 63 letters, digits, '-' and '_'.
	Name string `json:"name"`
	// Network is the name or ID of a network. Empty means the daemon's default network.
	Network string `json:"network,omitempty"`
	PolicyRule
}

package cnm

// RoutingMesh is the record of the ports that a Docker Swarm publishes through its ingress network. It is kept only in
// memory.
type RoutingMesh struct {
	NetworkID string
	// SandboxID identifies this host's load balancer. It is empty until the swarm publishes its first port.
	SandboxID string
	// Ports holds the published ports, by service name.
	Ports map[string][]TaskPort
}

// RoutingMeshOf returns the routing mesh of an ingress network. It returns nil until this process has configured the
// network's load balancer.
func RoutingMeshOf(v *View, networkID string) *RoutingMesh {
	v.records.mu.RLock()
	defer v.records.mu.RUnlock()
	return v.records.meshes[networkID]
}

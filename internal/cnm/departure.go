package cnm

import (
	"net/netip"
	"time"
)

// Departure records that a container has left a network, on any host. Departures are kept only in memory, for diagnosis.
type Departure struct {
	// Time is when this host learned of the departure.
	Time                  time.Time
	EndpointID, NetworkID string
	// Host is the engine ID of the container's host, and empty for this host.
	Host string
	// ContainerID is the sandbox's container ID. Name is the container's name for messages.
	ContainerID, Name string
	// Names and Addresses are the DNS names and the IP addresses that the container had in the network.
	Names     []string
	Addresses []netip.Addr
	// RuntimeKey is the ID or name by which Docker or podman knows a container of this host. It may be empty.
	RuntimeKey string
	// Docker is true for a Docker container of this host.
	Docker bool
}

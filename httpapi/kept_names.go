package httpapi

import (
	"net/netip"
	"time"
)

// KeptName keeps the names of a Compose service in an overlay network, and their addresses, whether or not a container runs.
type KeptName struct {
	// Project is ignored in a request.
	Project string `json:"project,omitempty"`
	// Names begins with the service's name, in lower case. They resolve to Addresses while no container has them.
	Names []string `json:"names"`
	// Holder is the endpoint option "holder" of the service's containers. The next one gets Addresses, on any host.
	Holder string `json:"holder"`
	// Service is the load-balanced service that gets Addresses as its VIPs instead, or empty.
	Service string `json:"service,omitempty"`
	// Addresses has at most one address of each family. If a request has none, the daemon takes those that clients know
	// already, or else unused ones.
	Addresses []netip.Addr `json:"addresses,omitempty"`
}

// Hold makes new TCP connections wait while a container is replaced.
type Hold struct {
	// Project is ignored in a request.
	Project string `json:"project,omitempty"`
	// Container is the container's name.
	Container string `json:"container"`
	// Endpoint is the name of its endpoint.
	Endpoint string `json:"endpoint"`
	// Holder is the endpoint option "holder" of the container and of its successors.
	Holder string `json:"holder"`
	// Ports are the TCP ports on which the container listens.
	Ports []uint16 `json:"ports"`
	// Published are the host ports that lead to the successor, as in "0.0.0.0:443".
	Published []netip.AddrPort `json:"published,omitempty"`
	// Hosts has the IDs of the hosts that publish those ports.
	Hosts []string `json:"hosts,omitempty"`
	// Until is when the hold expires. It is ignored in a request.
	Until time.Time `json:"until,omitzero"`
}

// HoldsUpdate is the body of POST /networks/{network}/holds. Repeat the request to renew the holds.
type HoldsUpdate struct {
	// Project is the name of the Compose project.
	Project string `json:"project"`
	// Holds replaces the project's holds. An empty list ends them.
	Holds []Hold `json:"holds"`
	// Seconds is the time after which they expire, and at most 30.
	Seconds float64 `json:"seconds,omitempty"`
}

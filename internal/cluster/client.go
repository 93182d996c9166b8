package cluster

import "time"

// Client is a WireGuard peer of this host that is not a cluster host, such as a laptop. Each has its own link, key and
// UDP port.
type Client struct {
	Name       string            `json:"name"`
	Created    time.Time         `json:"created"`
	NetworkIDs []string          `json:"networkIDs"`
	Labels     map[string]string `json:"labels,omitempty"`
	// Key is the client's WireGuard public key.
	Key PublicKey `json:"key"`
	// Port is the UDP port on which this host listens for the client. If it is zero when the client is created, a port
	// is allocated.
	Port uint16 `json:"port"`
}

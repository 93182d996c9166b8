package cluster

import "time"

// Client is a WireGuard peer of this host that is no host itself, such as a laptop. Each has its own link, key and UDP port.
type Client struct {
	Name       string            `json:"name"`
	Created    time.Time         `json:"created"`
	NetworkIDs []string          `json:"networkIDs"`
	Labels     map[string]string `json:"labels,omitempty"`
	// Key is the client's public key.
	Key PublicKey `json:"key"`
	// Port is the UDP port on which this host listens for the client. Zero in a draft allocates one.
	Port uint16 `json:"port"`
}

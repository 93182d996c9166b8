package cluster

import "time"

// Client is a WireGuard peer of this host that is no host itself, such as a laptop. Each has its own link, key and UDP port.
type Client struct {
	Name       string            `json:"name"`
	Created    time.Time         `json:"created"`
	NetworkIDs []string          `json:"networkIDs"`
	Labels     map[string]string `json:"labels,omitempty"`
	// Key is the client's.
	Key PublicKey `json:"key"`
	// Port is where this host listens for it; zero in a draft chooses one.
	Port uint16 `json:"port"`
}

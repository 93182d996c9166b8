//go:build !dockerengine

package cluster

// NetworkingConfig describes a container's network attachments. With the build tag dockerengine, it is an alias of
// Docker's type.
type NetworkingConfig struct {
	// EndpointsConfig holds the attachments by network name.
	EndpointsConfig map[string]*EndpointSettings
}

// EndpointSettings describes a container's attachment to one network. Empty fields are unknown, or left for the library
// to choose.
type EndpointSettings struct {
	// IPAMConfig holds the requested static addresses. If it is nil, addresses are allocated automatically.
	IPAMConfig *EndpointIPAMConfig
	// Aliases are further names of the container in the network.
	Aliases    []string
	NetworkID  string
	EndpointID string
	// Gateway and the following fields are the allocated values. IPPrefixLen and GlobalIPv6PrefixLen are in bits.
	Gateway             string
	IPAddress           string
	IPPrefixLen         int
	IPv6Gateway         string
	GlobalIPv6Address   string
	GlobalIPv6PrefixLen int
	MacAddress          string
}

// EndpointIPAMConfig requests static addresses. Empty fields are allocated automatically.
type EndpointIPAMConfig struct {
	IPv4Address  string
	IPv6Address  string
	LinkLocalIPs []string
}

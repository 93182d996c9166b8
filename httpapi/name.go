package httpapi

import "strings"

// Reserved network names, which have the same special meaning as in Docker wherever a container's networks are
// specified. They are case-insensitive.
const (
	// NoNetwork gives the container only a loopback interface.
	NoNetwork = "none"
	// HostNetwork makes the container share the host's network namespace.
	HostNetwork = "host"
	// DefaultNetwork is the daemon's default network, used by containers that specify none.
	DefaultNetwork = "default"
	// ContainerNetwork, as in "container:NAME", shares the network stack of another container.
	ContainerNetwork = "container"
)

// MeaningOfNetwork describes a reserved network name, such as NoNetwork, in words. It returns "" for all other names.
func MeaningOfNetwork(name string) string {
	name, _, _ = strings.Cut(strings.ToLower(name), ":")
	return map[string]string{
		NoNetwork: "no network at all", HostNetwork: "the host's own network",
		DefaultNetwork: "the daemon's default network", ContainerNetwork: "the network of another container",
	}[name]
}

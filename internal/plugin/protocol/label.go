package protocol

const prefix = "com.docker.network."

// Option keys that are common to all drivers.
const (
	// LabelGeneric is the key under which the driver's own options are nested, as a map.
	LabelGeneric = prefix + "generic"

	// Keys of the boolean network options that enable IPv4, enable IPv6, and make a network internal.
	LabelEnableIPv4 = prefix + "enable_ipv4"
	LabelEnableIPv6 = prefix + "enable_ipv6"
	LabelInternal   = prefix + "internal"
	// LabelInterfacePrefix is the prefix of interface names in containers.
	LabelInterfacePrefix = prefix + "container_iface_prefix"

	// LabelPorts is the key for the list of published ports, a []PortBinding.
	LabelPorts = prefix + "portmap"
	// LabelExposedPorts is the key for the list of exposed ports, a []TransportPort.
	LabelExposedPorts = prefix + "endpoint.exposedports"
	// LabelDNS is the key for the endpoint's list of name servers.
	LabelDNS = prefix + "endpoint.dnsservers"
	// LabelEndpointName is the key for the endpoint's name.
	LabelEndpointName = prefix + "endpoint.name"
	// LabelInterfaceName is the key for the name of the endpoint's interface in the container.
	LabelInterfaceName = prefix + "endpoint.ifname"
	// LabelSysctls is the key for the sysctls of the endpoint's interface in the container.
	LabelSysctls = prefix + "endpoint.sysctls"
	// Bandwidth limits on what a container receives and sends: rates in bits per second, and bursts in bits.
	LabelIngress      = prefix + "endpoint.bandwidth.ingress"
	LabelIngressBurst = LabelIngress + ".burst"
	LabelEgress       = prefix + "endpoint.bandwidth.egress"
	LabelEgressBurst  = LabelEgress + ".burst"
	// LabelNoProxy6To4 turns off proxying IPv6 host ports to a container that has only IPv4.
	LabelNoProxy6To4 = prefix + "driver.private.no_proxy_6to4"
)

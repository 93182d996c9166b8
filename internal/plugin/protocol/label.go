package protocol

const prefix = "com.docker.network."

// Option keys that are common to all drivers.
const (
	// LabelGeneric holds a map of the driver's own options.
	LabelGeneric = prefix + "generic"

	// Boolean network options.
	LabelEnableIPv4 = prefix + "enable_ipv4"
	LabelEnableIPv6 = prefix + "enable_ipv6"
	LabelInternal   = prefix + "internal"
	// LabelInterfacePrefix is the prefix of interface names in containers.
	LabelInterfacePrefix = prefix + "container_iface_prefix"

	// LabelPorts has a list of PortBinding, and LabelExposedPorts one of TransportPort.
	LabelPorts        = prefix + "portmap"
	LabelExposedPorts = prefix + "endpoint.exposedports"
	// LabelDNS has a list of name servers.
	LabelDNS = prefix + "endpoint.dnsservers"
	// LabelEndpointName, LabelInterfaceName and LabelSysctls configure the endpoint and its interface in the container.
	LabelEndpointName  = prefix + "endpoint.name"
	LabelInterfaceName = prefix + "endpoint.ifname"
	LabelSysctls       = prefix + "endpoint.sysctls"
	// Bandwidth limits on what a container receives and sends: rates in bits per second, and bursts in bits.
	LabelIngress      = prefix + "endpoint.bandwidth.ingress"
	LabelIngressBurst = LabelIngress + ".burst"
	LabelEgress       = prefix + "endpoint.bandwidth.egress"
	LabelEgressBurst  = LabelEgress + ".burst"
	// LabelNoProxy6To4 turns off proxying IPv6 host ports to a container that has only IPv4.
	LabelNoProxy6To4 = prefix + "driver.private.no_proxy_6to4"
)

// Package netlabel defines the labels that identify options of networks, endpoints and sandboxes between callers, the
// library and plugins.
//
// Each constant's comment describes its value. Labels are used both as map keys, with values of Go types, and in text
// of the form "key=value".
package netlabel

import "strings"

// Prefixes of labels.
const (
	// Prefix starts every label of this library.
	Prefix = "com.docker.network"
	// DriverPrefix starts the labels that are for drivers.
	DriverPrefix = Prefix + ".driver"
	// DriverPrivatePrefix starts the labels that drivers and the library pass to
	// each other; they are not for users.
	DriverPrivatePrefix = DriverPrefix + ".private"
)

// Labels of the original 2017 API.
const (
	// GenericData holds a driver's own options: a map by name, or the driver's struct.
	GenericData = Prefix + ".generic"
	// PortMap holds the published ports, a []types.PortBinding.
	PortMap = Prefix + ".portmap"
	// MacAddress holds an endpoint's hardware address, a net.HardwareAddr.
	MacAddress = Prefix + ".endpoint.macaddress"
	// ExposedPorts holds the ports open to other containers, a
	// []types.TransportPort.
	ExposedPorts = Prefix + ".endpoint.exposedports"
	// DNSServers holds name servers for one endpoint, a []string of addresses.
	DNSServers = Prefix + ".endpoint.dnsservers"
	// EnableIPv6 says whether a network has IPv6; a bool, false if absent.
	EnableIPv6 = Prefix + ".enable_ipv6"
	// DriverMTU holds the links' MTU in bytes; absent or 0 means the driver's default.
	DriverMTU = DriverPrefix + ".mtu"
	// OverlayBindInterface exists for source compatibility; the overlay driver refuses it.
	OverlayBindInterface = DriverPrefix + ".overlay.bind_interface"
	// OverlayNeighborIP exists for source compatibility; the overlay driver refuses it.
	OverlayNeighborIP = DriverPrefix + ".overlay.neighbor_ip"
	// OverlayVxlanIDList holds VXLAN network identifiers, one for each subnet,
	// separated by commas.
	OverlayVxlanIDList = DriverPrefix + ".overlay.vxlanid_list"
	// Gateway holds a gateway's address. As the value of the option ipamapi.RequestAddressType, it also marks a request
	// for a network's gateway address.
	Gateway = Prefix + ".gateway"
	// Internal says whether a network has no external connectivity; a bool, false if absent.
	Internal = Prefix + ".internal"
	// ContainerIfacePrefix holds the prefix of interface names in sandboxes; absent means "eth".
	ContainerIfacePrefix = Prefix + ".container_iface_prefix"
)

// Labels that came after 2017.
const (
	// EnableIPv4 says whether a network has IPv4; a bool, true if absent.
	EnableIPv4 = Prefix + ".enable_ipv4"
	// EndpointName holds an endpoint's name, for IPAM drivers.
	EndpointName = Prefix + ".endpoint.name"
	// Ifname holds the exact name of the interface in the sandbox.
	Ifname = Prefix + ".endpoint.ifname"
	// EndpointSysctls holds sysctls for the endpoint's interface, as in
	// "net.ipv4.conf.IFNAME.log_martians=1,net.ipv6.conf.IFNAME.mtu=1400".
	EndpointSysctls = Prefix + ".endpoint.sysctls"
	// EndpointIngress limits the rate at which a container receives through an endpoint, in bits per second with an
	// optional suffix k, M or G, as in "10M". Absent means no limit.
	EndpointIngress = Prefix + ".endpoint.bandwidth.ingress"
	// EndpointIngressBurst holds the burst size of EndpointIngress in bits. Absent means 10 ms of traffic, and at least
	// 128 kibibits.
	EndpointIngressBurst = EndpointIngress + ".burst"
	// EndpointEgress limits the rate at which a container sends through an endpoint, in the format of EndpointIngress.
	EndpointEgress = Prefix + ".endpoint.bandwidth.egress"
	// EndpointEgressBurst holds the burst size of EndpointEgress in bits, with the same default as
	// EndpointIngressBurst.
	EndpointEgressBurst = EndpointEgress + ".burst"
	// AdvertiseAddrNMsgs holds how many unsolicited ARP and neighbour messages announce
	// a new address: 0 to 3; absent means 3.
	AdvertiseAddrNMsgs = Prefix + ".advertise_addr_nmsgs"
	// AdvertiseAddrIntervalMs holds the milliseconds between address announcements: 100 to 2000; absent means 1000.
	AdvertiseAddrIntervalMs = Prefix + ".advertise_addr_ms"
	// HostIPv4 holds the source address of outgoing traffic. If it is absent, the host chooses one.
	HostIPv4 = Prefix + ".host_ipv4"
	// HostIP is the former name of HostIPv4.
	HostIP = HostIPv4
	// HostIPv6 holds the source address of outgoing IPv6 traffic. If it is absent, the host chooses one.
	HostIPv6 = Prefix + ".host_ipv6"
	// NoProxy6To4 says that ports published on IPv6 must not be relayed to a
	// container without IPv6; a bool, false if absent.
	NoProxy6To4 = DriverPrivatePrefix + ".no_proxy_6to4"
)

// Options of the bridge driver.
const (
	// BridgePrefix starts the labels of the bridge driver.
	BridgePrefix = Prefix + ".bridge"
	// BridgeName holds the bridge's interface name. The default is "br-" followed by the start of the network's ID.
	BridgeName = BridgePrefix + ".name"
	// BridgeEnableIPMasquerade says whether outgoing traffic gets the host's
	// address; a bool, true if absent.
	BridgeEnableIPMasquerade = BridgePrefix + ".enable_ip_masquerade"
	// BridgeEnableICC says whether containers of the network reach each other; a
	// bool, true if absent.
	BridgeEnableICC = BridgePrefix + ".enable_icc"
	// BridgeHostBindingIPv4 holds the host address that ports are published on by
	// default; absent means all.
	BridgeHostBindingIPv4 = BridgePrefix + ".host_binding_ipv4"
	// BridgeDefault says that this is the default network; a bool.
	BridgeDefault = BridgePrefix + ".default_bridge"
	// BridgeInhibitIPv4 says that the bridge gets no IPv4 address; a bool, false if
	// absent.
	BridgeInhibitIPv4 = BridgePrefix + ".inhibit_ipv4"
	// BridgeGatewayModeIPv4 selects how IPv4 traffic enters and leaves the network: "nat" (the default),
	// "nat-unprotected", "routed" or "isolated".
	BridgeGatewayModeIPv4 = BridgePrefix + ".gateway_mode_ipv4"
	// BridgeGatewayModeIPv6 selects how IPv6 traffic enters and leaves the network, with the same values as
	// BridgeGatewayModeIPv4.
	BridgeGatewayModeIPv6 = BridgePrefix + ".gateway_mode_ipv6"
	// BridgeTrustedHostInterfaces names interfaces, separated by colons, from which
	// containers can be reached directly.
	BridgeTrustedHostInterfaces = BridgePrefix + ".trusted_host_interfaces"
)

// MacvlanHostShim gives the host its own interface and address in a macvlan network, so that the host and the
// containers can reach each other; a bool, false if absent.
const MacvlanHostShim = Prefix + ".macvlan.host_shim"

// Labels for the store settings of each scope. They are variables only for compatibility with legacy callers; do not
// change them.
var (
	GlobalKVProvider       = MakeKVProvider("global")
	GlobalKVProviderURL    = MakeKVProviderURL("global")
	GlobalKVProviderConfig = MakeKVProviderConfig("global")
	GlobalKVClient         = MakeKVClient("global")
	LocalKVProvider        = MakeKVProvider("local")
	LocalKVProviderURL     = MakeKVProviderURL("local")
	LocalKVProviderConfig  = MakeKVProviderConfig("local")
	LocalKVClient          = MakeKVClient("local")
)

// MakeKVProvider returns the label for the provider of a scope's store.
func MakeKVProvider(scope string) string { return DriverPrivatePrefix + scope + "kv.provider" }

// MakeKVProviderURL returns the label for the address of a scope's store.
func MakeKVProviderURL(scope string) string { return DriverPrivatePrefix + scope + "kv.provider_url" }

// MakeKVProviderConfig returns the label for the configuration of a scope's store.
func MakeKVProviderConfig(scope string) string {
	return DriverPrivatePrefix + scope + "kv.provider_config"
}

// MakeKVClient returns the label for an open client of a scope's store.
func MakeKVClient(scope string) string { return DriverPrivatePrefix + scope + "kv.client" }

// Key returns the part of label before the first '=', or all of it.
func Key(label string) (key string) {
	key, _ = KeyValue(label)
	return key
}

// Value returns the part of label after the first '=', or "".
func Value(label string) (value string) {
	_, value = KeyValue(label)
	return value
}

// KeyValue splits label at its first '='. If there is none, the whole label is the key and the value is empty.
func KeyValue(label string) (key string, value string) {
	key, value, _ = strings.Cut(label, "=")
	return key, value
}

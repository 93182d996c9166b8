package protocol

// Methods of an IPAM driver.
const (
	IpamCapabilities     = "IpamDriver.GetCapabilities"
	DefaultAddressSpaces = "IpamDriver.GetDefaultAddressSpaces"
	RequestPool          = "IpamDriver.RequestPool"
	ReleasePool          = "IpamDriver.ReleasePool"
	RequestAddress       = "IpamDriver.RequestAddress"
	ReleaseAddress       = "IpamDriver.ReleaseAddress"
)

// Keys and values of IPAM options.
const (
	// RequestAddressType is the key in RequestAddressRequest.Options that says what an address is for. Its value is
	// GatewayAddress for a gateway. The key is absent for other addresses.
	RequestAddressType = "RequestAddressType"
	// GatewayAddress has two uses. As the value of the RequestAddressType option, it marks a request for a gateway
	// address. In RequestPoolReply.Data, it is the key whose value is the pool's gateway in CIDR form.
	GatewayAddress = "com.docker.network.gateway"
	// MACAddress is the key for the endpoint's MAC address, which is sent if the IPAM driver requires it.
	MACAddress = "com.docker.network.endpoint.macaddress"
	// Serial, set to "true", requests sequential allocation, which avoids recently used addresses.
	Serial = "com.docker.network.ipam.serial"
)

// IpamCapabilitiesReply is the reply to the IpamCapabilities method. That method takes an empty request. An IPAM driver
// that does not implement the method has no capabilities.
type IpamCapabilitiesReply struct {
	// RequiresMACAddress requests that MACAddress be sent with each address request.
	RequiresMACAddress bool
	// RequiresRequestReplay asks the caller to repeat all requests after it restarts.
	RequiresRequestReplay bool
}

// DefaultAddressSpacesReply answers DefaultAddressSpaces, whose request is empty.
type DefaultAddressSpacesReply struct {
	LocalDefaultAddressSpace  string
	GlobalDefaultAddressSpace string
}

// RequestPoolRequest asks for a subnet.
type RequestPoolRequest struct {
	AddressSpace string
	// Pool is the requested subnet in CIDR form. If it is empty, the IPAM driver chooses a subnet, and must never
	// choose the same subnet twice.
	Pool string
	// SubPool is the part of Pool that addresses are to come from; empty means all of it.
	SubPool string
	Options map[string]string
	// V6 selects IPv6 if Pool is empty.
	V6 bool
}

// RequestPoolReply is the allocated pool.
type RequestPoolReply struct {
	PoolID string
	// Pool is the allocated subnet in CIDR form.
	Pool string
	Data map[string]string
}

// ReleasePoolRequest releases a pool. The reply is Empty.
type ReleasePoolRequest struct {
	PoolID string
}

// RequestAddressRequest asks for an address of a pool.
type RequestAddressRequest struct {
	PoolID string
	// Address is the requested address, or empty for any.
	Address string
	Options map[string]string
}

// RequestAddressReply is the allocated address.
type RequestAddressReply struct {
	// Address is the allocated address in CIDR form, with the pool's prefix length.
	Address string
	Data    map[string]string
}

// ReleaseAddressRequest releases an address. The reply is Empty.
type ReleaseAddressRequest struct {
	PoolID  string
	Address string
}

// Package api defines the messages between container engines and IPAM plugins, for plugins written in Go. Each message
// is a JSON object keyed by field name. A call is an HTTP POST to /IpamDriver.METHOD, and the types are named after the
// methods.
//
// Subnets are in CIDR form; an empty string means none.
package api

import "github.com/docker/libnetwork/ipamapi"

// Response is embedded in every plugin response.
type Response struct {
	// Error says what went wrong; empty means that the call succeeded.
	Error string
}

// IsSuccess reports whether the call succeeded.
func (r *Response) IsSuccess() bool { return r.Error == "" }

// GetError returns the response's error message, which is empty if the call succeeded.
func (r *Response) GetError() string { return r.Error }

// GetCapabilityResponse is the response of GetCapabilities, whose request is empty. If a plugin lacks the method, both
// fields are taken to be false.
type GetCapabilityResponse struct {
	Response
	// RequiresMACAddress is true if each address request must include the endpoint's MAC address, in the option
	// netlabel.MacAddress.
	RequiresMACAddress bool
	// RequiresRequestReplay is true if the plugin needs all pool and address requests to be repeated after the
	// container engine restarts.
	RequiresRequestReplay bool
}

// ToCapability converts the response to an ipamapi.Capability.
func (capRes GetCapabilityResponse) ToCapability() *ipamapi.Capability {
	return &ipamapi.Capability{RequiresMACAddress: capRes.RequiresMACAddress, RequiresRequestReplay: capRes.RequiresRequestReplay}
}

// GetAddressSpacesResponse answers GetDefaultAddressSpaces, whose request is empty.
type GetAddressSpacesResponse struct {
	Response
	// LocalDefaultAddressSpace is the name of the default address space for single-host networks.
	LocalDefaultAddressSpace string
	// GlobalDefaultAddressSpace is the name of the default address space for multi-host networks.
	GlobalDefaultAddressSpace string
}

// RequestPoolRequest asks for a subnet.
type RequestPoolRequest struct {
	AddressSpace string
	// Pool is the requested subnet, in CIDR form. If it is empty, the plugin must choose a free subnet.
	Pool string
	// SubPool is the part of Pool that addresses are to come from; empty means all of it.
	SubPool string
	Options map[string]string
	// V6 requests an IPv6 subnet if Pool is empty.
	V6 bool
}

// RequestPoolResponse answers RequestPoolRequest.
type RequestPoolResponse struct {
	Response
	// PoolID identifies the pool in later requests.
	PoolID string
	Pool   string
	// Data holds plugin-specific values. It may include the subnet's gateway address, in CIDR form, under the key
	// netlabel.Gateway.
	Data map[string]string
}

// ReleasePoolRequest gives a subnet back.
type ReleasePoolRequest struct{ PoolID string }

// ReleasePoolResponse answers ReleasePoolRequest.
type ReleasePoolResponse struct{ Response }

// RequestAddressRequest asks for an address of a subnet.
type RequestAddressRequest struct {
	PoolID string
	// Address is the wanted address, without a prefix length. If it is empty, the plugin chooses.
	Address string
	// Options holds the request's options. In a request for the network's gateway address, the key
	// ipamapi.RequestAddressType has the value netlabel.Gateway.
	Options map[string]string
}

// RequestAddressResponse answers RequestAddressRequest.
type RequestAddressResponse struct {
	Response
	// Address is the allocated address in CIDR form, with the subnet's prefix length.
	Address string
	Data    map[string]string
}

// ReleaseAddressRequest gives an address back.
type ReleaseAddressRequest struct{ PoolID, Address string }

// ReleaseAddressResponse answers ReleaseAddressRequest.
type ReleaseAddressResponse struct{ Response }

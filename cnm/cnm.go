// Package cnm has the records of networks, endpoints and sandboxes, the error kinds, and the interfaces of stores and
// IPAM drivers.
//
// Deprecated: Use package engine, which has the same records and error kinds.
package cnm

import "github.com/docker/libnetwork/internal/cnm"

// SchemaVersion is the version of the records' JSON form.
const SchemaVersion = cnm.SchemaVersion

// Scopes of networks.
const (
	Local  = cnm.Local
	Global = cnm.Global
)

// Error kinds, for errors.Is.
const (
	Invalid     = cnm.Invalid
	NotFound    = cnm.NotFound
	Exists      = cnm.Exists
	Forbidden   = cnm.Forbidden
	Exhausted   = cnm.Exhausted
	Unavailable = cnm.Unavailable
	Timeout     = cnm.Timeout
	Conflict    = cnm.Conflict
	Unsupported = cnm.Unsupported
	Internal    = cnm.Internal
)

// These aliases export the record types (Network, Endpoint and Sandbox), and the types of the records' fields.
//
//nolint:revive // each type is documented where it is defined
type (
	Network      = cnm.Network
	Endpoint     = cnm.Endpoint
	Sandbox      = cnm.Sandbox
	Scope        = cnm.Scope
	IPAMConfig   = cnm.IPAMConfig
	PoolConfig   = cnm.PoolConfig
	Subnet       = cnm.Subnet
	StaticRoute  = cnm.StaticRoute
	Port         = cnm.Port
	PortBinding  = cnm.PortBinding
	HostEntry    = cnm.HostEntry
	ParentUpdate = cnm.ParentUpdate
	Peer         = cnm.Peer
)

// These aliases export the types used by stores, IPAM drivers and errors.
//
//nolint:revive // each type is documented where it is defined
type (
	Store          = cnm.Store
	Tx             = cnm.Tx
	KeyValue       = cnm.KeyValue
	Watcher        = cnm.Watcher
	Change         = cnm.StoreChange
	IPAM           = cnm.IPAM
	PoolRequest    = cnm.PoolRequest
	Pool           = cnm.Pool
	AddressRequest = cnm.AddressRequest
	Address        = cnm.Address
	Kind           = cnm.Kind
	Error          = cnm.Error
)

// AddressPlan says which addresses a driver needs in each subnet. No function of this library takes or returns it.
type AddressPlan struct {
	NoGateway4, NoGateway6 bool
	Host                   bool
}

// E returns an error of the given kind that wraps cause and is prefixed with op. If cause is nil, the kind itself is
// used as the cause.
func E(op string, kind Kind, cause error) error { return cnm.E(op, kind, cause) }

// Wrap prefixes err's message with op, the name of the operation that failed. The result has the same error kind as
// err. If err is nil, Wrap returns nil.
func Wrap(op string, err error) error { return cnm.Wrap(op, err) }

// Kinds returns all error kinds.
func Kinds() []Kind { return cnm.Kinds() }

// KindOf returns the kind of an error, or Internal if it has none.
func KindOf(err error) Kind { return cnm.KindOf(err) }

// ParentOwner returns the tag, "parent/LINK", that marks a host interface which several networks share as their parent,
// such as a VLAN interface.
func ParentOwner(link string) string { return cnm.ParentOwner(link) }

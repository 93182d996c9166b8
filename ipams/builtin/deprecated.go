package builtin

import (
	"net/netip"

	"github.com/docker/libnetwork/internal/ipams/builtin"
)

// The default address spaces.
//
// Deprecated: Use GetDefaultAddressSpaces of ipam.Allocator.
const (
	LocalSpace  = builtin.LocalSpace
	GlobalSpace = builtin.GlobalSpace
)

// An IPAM allocates subnets and addresses in memory.
//
// Deprecated: Use ipam.Allocator.
//
//nolint:revive // each type is documented where it is defined
type (
	IPAM     = builtin.IPAM
	Config   = builtin.Config
	PoolBase = builtin.PoolBase
	Status   = builtin.Status
)

// New returns an IPAM without pools.
//
// Deprecated: Use ipam.NewAllocator.
func New(config Config) (*IPAM, error) { return builtin.New(config) }

// DefaultLocalPools returns the ranges that subnets of local networks come from.
//
// Deprecated: Use ipamutils.GetLocalScopeDefaultNetworks.
func DefaultLocalPools() []PoolBase { return builtin.DefaultLocalPools() }

// DefaultGlobalPools returns the ranges that subnets of global networks come from.
//
// Deprecated: Use ipamutils.GetGlobalScopeDefaultNetworks.
func DefaultGlobalPools() []PoolBase { return builtin.DefaultGlobalPools() }

// ULAFor derives the unique local IPv6 prefix of an installation.
//
// Deprecated: A controller derives its prefix itself.
func ULAFor(installationID string) netip.Prefix { return builtin.ULAFor(installationID) }

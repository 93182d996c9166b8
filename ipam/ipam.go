// Package ipam is the default IPAM driver for standalone use, with the API of moby/libnetwork.
// A controller has its own instance, and does not see what is allocated here.
package ipam

import (
	"net/netip"
	"strings"

	"github.com/docker/libnetwork/config"
	"github.com/docker/libnetwork/datastore"
	"github.com/docker/libnetwork/ipamapi"
	"github.com/docker/libnetwork/ipams/builtin"
	"github.com/docker/libnetwork/types"
)

// Allocator allocates subnets and addresses. It has the methods of [ipamapi.Ipam], and is safe for concurrent use.
type Allocator struct{ driver }

type driver interface {
	ipamapi.Ipam
	DumpDatabase() string
}

// NewAllocator returns an allocator with the address spaces LocalDefault and GlobalDefault, saved in the local and the
// global store respectively. If a store is nil, its address space is kept in memory. Allocators that share a store
// never return the same address. Automatic subnets come from package ipamutils.
//
// Each address space is a single record, which every change rewrites. The record takes about 20 bytes for each IPv4
// address in use.
func NewAllocator(local, global datastore.DataStore) (*Allocator, error) {
	a := new(Allocator)
	if err := builtin.Init(registry{a}, local, global); err != nil {
		return nil, err
	}
	return a, nil
}

// DumpDatabase lists the pools and their allocated addresses, for debugging.
func (a *Allocator) DumpDatabase() string { return a.driver.DumpDatabase() }

// registry implements ipamapi.Callback, to capture the driver that builtin.Init registers.
type registry struct{ allocator *Allocator }

func (registry) GetPluginGetter() config.PluginGetter { return nil }

func (r registry) RegisterIpamDriver(_ string, d ipamapi.Ipam) error {
	r.allocator.driver = d.(driver)
	return nil
}

func (r registry) RegisterIpamDriverWithCapabilities(name string, d ipamapi.Ipam, _ *ipamapi.Capability) error {
	return r.RegisterIpamDriver(name, d)
}

// SubnetKey holds the parts of a pool ID, such as "LocalDefault/10.0.0.0/16/10.0.1.0/24". ChildSubnet is optional.
type SubnetKey struct{ AddressSpace, Subnet, ChildSubnet string }

// String returns the pool ID.
func (k *SubnetKey) String() string {
	return strings.TrimSuffix(k.AddressSpace+"/"+k.Subnet+"/"+k.ChildSubnet, "/")
}

// FromString parses a pool ID.
func (k *SubnetKey) FromString(id string) error {
	parts := strings.Split(id, "/")
	if len(parts) != 3 && len(parts) != 5 {
		return types.BadRequestErrorf("pool ID %q: want SPACE/SUBNET or SPACE/SUBNET/RANGE", id)
	}
	var subnets [2]string
	for i := range len(parts) / 2 {
		subnets[i] = parts[2*i+1] + "/" + parts[2*i+2]
		if _, err := netip.ParsePrefix(subnets[i]); err != nil {
			return types.BadRequestErrorf("pool ID %q: %q is not a subnet", id, subnets[i])
		}
	}
	*k = SubnetKey{parts[0], subnets[0], subnets[1]}
	return nil
}

// Package builtin lets users of the legacy libnetwork API, such as cluster managers, use the default IPAM driver on its
// own. A controller has its own instance.
package builtin

import (
	"cmp"
	"net"
	"net/netip"
	"slices"
	"sync"

	"github.com/docker/libnetwork/datastore"
	"github.com/docker/libnetwork/internal/ipams/builtin"
	"github.com/docker/libnetwork/ipamapi"
	"github.com/docker/libnetwork/ipams/internal/adapter"
	"github.com/docker/libnetwork/ipamutils"
	"github.com/docker/libnetwork/types"
)

var defaults struct {
	sync.Mutex
	pools []*ipamutils.NetworkToSplit
}

// SetDefaultIPAddressPool sets the ranges from which the next Init allocates subnets for local networks. Nil means the
// defaults of package ipamutils.
func SetDefaultIPAddressPool(addressPool []*ipamutils.NetworkToSplit) {
	defaults.Lock()
	defer defaults.Unlock()
	defaults.pools = slices.Clone(addressPool)
}

// GetDefaultIPAddressPool returns the ranges last passed to SetDefaultIPAddressPool.
func GetDefaultIPAddressPool() []*ipamutils.NetworkToSplit {
	defaults.Lock()
	defer defaults.Unlock()
	return slices.Clone(defaults.pools)
}

// Init registers the driver as ipamapi.DefaultIPAM, with the default subnets currently configured in package ipamutils.
// l and g are the datastore.DataStore values for the local and the global address space. If one is nil, that space is
// kept in memory.
func Init(ic ipamapi.Callback, l, g interface{}) error {
	local, isLocal := l.(datastore.DataStore)
	global, isGlobal := g.(datastore.DataStore)
	if (l != nil && !isLocal) || (g != nil && !isGlobal) {
		return types.NotImplementedErrorf("register IPAM driver %q: stores of type %T and %T: want datastore.DataStore or nil", ipamapi.DefaultIPAM, l, g)
	}
	if pools := GetDefaultIPAddressPool(); len(pools) > 0 {
		if err := ipamutils.ConfigLocalScopeDefaultNetworks(pools); err != nil {
			return err
		}
	}
	config := builtin.Config{
		LocalPools: supplies(ipamutils.GetLocalScopeDefaultNetworks()), GlobalPools: supplies(ipamutils.GetGlobalScopeDefaultNetworks()),
	}
	both := spaces{&space{name: builtin.LocalSpace, config: config, store: local}, &space{name: builtin.GlobalSpace, config: config, store: global}}
	if err := cmp.Or(both.local.refresh(), both.global.refresh()); err != nil {
		return err
	}
	return ic.RegisterIpamDriver(ipamapi.DefaultIPAM, driver{adapter.IPAM{Manager: both}, both})
}

// supplies converts a list of subnets into the address ranges from which the allocator takes subnets. It merges
// adjacent subnets into one range, because the allocator scans every range when it looks for a free subnet.
func supplies(subnets []*net.IPNet) []builtin.PoolBase {
	var out []builtin.PoolBase
	for _, subnet := range subnets {
		address, _ := netip.AddrFromSlice(subnet.IP)
		size, _ := subnet.Mask.Size()
		out = append(out, builtin.PoolBase{Base: netip.PrefixFrom(address, size), Size: size})
		for len(out) > 1 {
			low, high := out[len(out)-2], out[len(out)-1]
			both, err := low.Base.Addr().Prefix(low.Base.Bits() - 1)
			if err != nil || low.Size != high.Size || low.Base.Bits() != high.Base.Bits() || low.Base == high.Base ||
				both.Bits() == 0 || both.Addr() != low.Base.Addr() || !both.Contains(high.Base.Addr()) {
				break
			}
			out = append(out[:len(out)-2], builtin.PoolBase{Base: both, Size: low.Size})
		}
	}
	return out
}

// Package ipamutils holds the default subnets for local and global networks that specify none. It exists for
// compatibility with the legacy libnetwork API; configure a controller with config.OptionDefaultAddressPools instead.
package ipamutils

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync"

	"github.com/docker/libnetwork/types"
)

// NetworkToSplit is an address range that is divided into subnets of equal size.
type NetworkToSplit struct {
	// Base is the address range in CIDR form, such as "10.10.0.0/16".
	Base string `json:"base"`
	// Size is the prefix length of each subnet, such as 24. It must not be shorter than Base's.
	Size int `json:"size"`
}

// PredefinedLocalScopeDefaultNetworks lists the default subnets for single-host networks. Initially these are
// 172.17.0.0/16 to 172.31.0.0/16, followed by 192.168.0.0/20 to 192.168.240.0/20. Do not modify the list; call
// ConfigLocalScopeDefaultNetworks to replace it.
var PredefinedLocalScopeDefaultNetworks = predefinedLocal

var predefinedLocal = mustSplit([]*NetworkToSplit{
	{"172.17.0.0/16", 16}, {"172.18.0.0/15", 16}, {"172.20.0.0/14", 16}, {"172.24.0.0/13", 16},
	{"192.168.0.0/16", 20},
})

// PredefinedBroadNetworks is the former name of PredefinedLocalScopeDefaultNetworks.
var PredefinedBroadNetworks = PredefinedLocalScopeDefaultNetworks

// predefinedGlobal builds the default global subnets on first use. There are 65,536 of them, which would otherwise add
// milliseconds and 4 MiB to every program's start.
var predefinedGlobal = sync.OnceValue(func() []*net.IPNet { return mustSplit([]*NetworkToSplit{{"10.0.0.0/8", 24}}) })

// chosenGlobal holds the subnets set by ConfigGlobalScopeDefaultNetworks; nil means the built-in defaults. The mutex mu
// guards both chosenGlobal and PredefinedLocalScopeDefaultNetworks.
var (
	mu           sync.RWMutex
	chosenGlobal []*net.IPNet
)

// InitNetworks does nothing, because the subnets need no initialization. It exists for legacy callers.
func InitNetworks() {}

// GetLocalScopeDefaultNetworks returns the default subnets for local networks, in allocation order. The caller may
// modify the slice, but not the subnets in it.
func GetLocalScopeDefaultNetworks() []*net.IPNet {
	mu.RLock()
	defer mu.RUnlock()
	return slices.Clone(PredefinedLocalScopeDefaultNetworks)
}

// GetGlobalScopeDefaultNetworks returns the default subnets for networks that several hosts share: 10.0.0.0/24 to
// 10.255.255.0/24, unless others were configured. The caller may modify the slice, but not the subnets in it.
func GetGlobalScopeDefaultNetworks() []*net.IPNet {
	mu.RLock()
	defer mu.RUnlock()
	if chosenGlobal != nil {
		return slices.Clone(chosenGlobal)
	}
	return slices.Clone(predefinedGlobal())
}

// ConfigLocalScopeDefaultNetworks replaces the default subnets for local networks; an empty list restores the built-in
// ones. An invalid range returns a types.BadRequestError and changes nothing.
func ConfigLocalScopeDefaultNetworks(defaultAddressPool []*NetworkToSplit) error {
	return configure(&PredefinedLocalScopeDefaultNetworks, predefinedLocal, defaultAddressPool)
}

// ConfigGlobalScopeDefaultNetworks replaces the default subnets for networks that several hosts share; an empty list
// restores the built-in ones. An invalid range returns a types.BadRequestError and changes nothing.
func ConfigGlobalScopeDefaultNetworks(defaultAddressPool []*NetworkToSplit) error {
	return configure(&chosenGlobal, nil, defaultAddressPool)
}

func configure(chosen *[]*net.IPNet, fallback []*net.IPNet, supplies []*NetworkToSplit) error {
	subnets, err := split(supplies)
	if err != nil {
		return err
	}
	mu.Lock()
	defer mu.Unlock()
	*chosen = subnets
	if subnets == nil {
		*chosen = fallback
	}
	return nil
}

// maxSubnets limits the number of subnets that a list of ranges may be split into. Each takes about 60 bytes of
// memory.
const maxSubnets = 1 << 20

// split divides the address ranges into subnets, in order.
func split(supplies []*NetworkToSplit) ([]*net.IPNet, error) {
	var out []*net.IPNet
	for _, supply := range supplies {
		if supply == nil {
			return nil, types.BadRequestErrorf("default address pool: is nil")
		}
		base, err := netip.ParsePrefix(supply.Base)
		if err != nil {
			return nil, types.BadRequestErrorf("default address pool %q: is no subnet in CIDR form, such as 10.10.0.0/16", supply.Base)
		}
		length := base.Addr().BitLen()
		if supply.Size < base.Bits() || supply.Size > length {
			return nil, types.BadRequestErrorf("default address pool %q: cannot be cut into subnets of size %d; choose a size from %d to %d",
				supply.Base, supply.Size, base.Bits(), length)
		}
		if bits := supply.Size - base.Bits(); bits > 20 || len(out)+1<<bits > maxSubnets {
			return nil, types.BadRequestErrorf("default address pool %q: gives more than %d subnets of size %d; choose a smaller size", supply.Base, maxSubnets, supply.Size)
		}
		out = append(out, cut(base.Masked(), supply.Size)...)
	}
	return out, nil
}

// cut divides base into subnets of prefix length size. The subnets share backing arrays to save allocations, because
// the global default has 65,536 of them.
func cut(base netip.Prefix, size int) []*net.IPNet {
	count, width := 1<<(size-base.Bits()), base.Addr().BitLen()/8
	out, subnets, addresses := make([]*net.IPNet, count), make([]net.IPNet, count), make([]byte, 0, count*width)
	mask := net.CIDRMask(size, 8*width)
	next := base.Addr().AsSlice()
	for i := range out {
		addresses = append(addresses, next...)
		subnets[i] = net.IPNet{IP: addresses[i*width : (i+1)*width : (i+1)*width], Mask: mask}
		out[i] = &subnets[i]
		step(next, size)
	}
	return out
}

// step advances address in place to the next subnet of prefix length size.
func step(address []byte, size int) {
	if size == 0 {
		return
	}
	at := (size - 1) / 8
	carry := byte(1) << (7 - (size-1)%8)
	for ; at >= 0 && carry > 0; at-- {
		address[at] += carry
		if address[at] >= carry {
			return
		}
		carry = 1
	}
}

func mustSplit(supplies []*NetworkToSplit) []*net.IPNet {
	out, err := split(supplies)
	if err != nil {
		panic(fmt.Sprintf("the supplies of this package: %v", err))
	}
	return out
}

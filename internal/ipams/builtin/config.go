package builtin

import (
	"crypto/sha256"
	"fmt"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
)

// PoolBase is a prefix from which pools of one size are allocated.
type PoolBase struct {
	// Base is the prefix that is divided into pools, which are allocated lowest first.
	Base netip.Prefix
	// Size is the prefix length of each pool. It must be at least the prefix length of Base.
	Size int
}

// Config lists the address ranges from which pools are allocated automatically. The zero Config selects the defaults,
// which have no IPv6.
type Config struct {
	// LocalPools and GlobalPools list the IPv4 and IPv6 ranges for single-host and multi-host networks. Ranges are used
	// in order. An empty list selects the defaults.
	LocalPools, GlobalPools []PoolBase
	// NeverUse lists prefixes that no automatic pool may overlap.
	NeverUse []netip.Prefix
	// ULA is the installation's unique local IPv6 prefix, usually from ULAFor. It provides /64 pools once LocalPools or
	// GlobalPools has no IPv6 pool left. If it is the zero Prefix, there is no such fallback.
	ULA netip.Prefix
}

// ulaPoolSize is the prefix length of ULA subnets: a 48-bit prefix plus a 16-bit subnet ID (RFC 4193 section 3.1).
const ulaPoolSize = 64

// DefaultLocalPools returns the default pools for local networks, from the private IPv4 space of RFC 1918. The list
// starts with the pools of the earliest releases: the 15 /16 subnets from 172.17.0.0/16 to 172.31.0.0/16, and the 16
// /20 subnets of 192.168.0.0/16.
//
// It continues with the 32,768 /24 subnets of 10.128.0.0/9, since no other private space fits thousands of networks.
// Global networks use all of 10.0.0.0/8, but from the low end, so the two meet only after the 32,768th global network.
// Starting high also avoids an organisation's own machines, which are usually numbered from 10.0.
func DefaultLocalPools() []PoolBase {
	var pools []PoolBase
	for second := byte(17); second <= 31; second++ {
		pools = append(pools, PoolBase{netip.PrefixFrom(netip.AddrFrom4([4]byte{172, second, 0, 0}), 16), 16})
	}
	return append(pools,
		PoolBase{netip.MustParsePrefix("192.168.0.0/16"), 20},
		PoolBase{netip.MustParsePrefix("10.128.0.0/9"), 24},
	)
}

// DefaultGlobalPools returns the default pools for global networks: the 65,536 /24 subnets of 10.0.0.0/8, as in the
// earliest releases.
func DefaultGlobalPools() []PoolBase {
	return []PoolBase{{netip.MustParsePrefix("10.0.0.0/8"), 24}}
}

// uncommonPools returns the default pools for cnm.PoolRequest.Uncommon: the 256 /20 subnets of 10.64.0.0/12. Below that
// range are the defaults of most clouds (10.0), Weave (10.32 to 10.47) and k3s (10.42, 10.43). Above it are those of
// CRI-O (10.85), podman (10.88 and up), Kubernetes (10.96.0.0/12, 10.244) and Google Cloud (10.128.0.0/9).
func uncommonPools() []PoolBase {
	return []PoolBase{{netip.MustParsePrefix("10.64.0.0/12"), 20}}
}

// ULAFor derives a unique local /48 from an installation's identity. The same identity always gives the same prefix. As
// RFC 4193 section 3.2 requires, 40 bits of a hash follow fd00::/8, so that two installations' prefixes almost never
// collide.
func ULAFor(installationID string) netip.Prefix {
	sum := sha256.Sum256([]byte("ULA " + installationID))
	address := [16]byte{0xfd}
	copy(address[1:6], sum[:])
	return netip.PrefixFrom(netip.AddrFrom16(address), 48)
}

// supplies returns all configured pool bases, local and global.
func (c Config) supplies() []PoolBase { return slices.Concat(c.LocalPools, c.GlobalPools) }

func (b PoolBase) check() error {
	if b.Base == (netip.Prefix{}) || b.Base.Addr().IsUnspecified() {
		return cnm.E("", cnm.Invalid, fmt.Errorf("default address pool %q: names no addresses; choose a prefix as 10.128.0.0/9", b.Base))
	}
	if err := checkPrefix("default address pool", b.Base); err != nil {
		return err
	}
	if b.Size < b.Base.Bits() || b.Size > b.Base.Addr().BitLen() {
		return cnm.E("", cnm.Invalid, fmt.Errorf("default address pool %q: cannot be cut into pools of size %d; choose a size from %d to %d",
			b.Base, b.Size, b.Base.Bits(), b.Base.Addr().BitLen()))
	}
	return nil
}

func checkULA(ula netip.Prefix) error {
	const what = "unique local prefix"
	if err := checkPrefix(what, ula); err != nil || !ula.IsValid() {
		return err
	}
	if ula.Addr().Is4() || ula.Addr().IsUnspecified() || ula.Bits() > ulaPoolSize {
		return cnm.E("", cnm.Invalid, fmt.Errorf("%s %q: has no IPv6 subnets of /%d; choose one as fd12:3456:789a::/48", what, ula, ulaPoolSize))
	}
	return nil
}

// bases returns the address ranges from which one address space allocates its pools. These are the configured ranges,
// or the defaults if none are configured. The IPv6 ULA prefix comes last, if it is set.
func (c Config) bases(configured, defaults []PoolBase) []PoolBase {
	out := slices.Clone(configured)
	if len(out) == 0 {
		out = defaults
	}
	if c.ULA.IsValid() {
		out = append(out, PoolBase{c.ULA, ulaPoolSize})
	}
	return out
}

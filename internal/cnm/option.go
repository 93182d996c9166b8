package cnm

import (
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/docker/libnetwork/internal/netstate"
)

// This file parses textual options, addresses and subnets into records that are not committed yet.

// Driver-independent option keys that map to a field of the record.
const (
	optEnableIPv4 = "com.docker.network.enable_ipv4"
	optEnableIPv6 = "com.docker.network.enable_ipv6"
	optInternal   = "com.docker.network.internal"
	optMAC        = "com.docker.network.endpoint.macaddress"
)

// SetOption sets an option on a network that is not committed yet. Well-known keys set the matching field; all others
// are stored as driver options.
func (n *Network) SetOption(key, value string) error {
	var flag *bool
	switch key {
	case optEnableIPv4:
		flag = &n.EnableIPv4
	case optEnableIPv6, "EnableIPv6": // the name used by legacy drivers
		flag = &n.EnableIPv6
	case optInternal, "Internal":
		flag = &n.Internal
	default:
		if old, given := n.Options[key]; given && old != value {
			return invalid("option %q: given as %q and as %q", key, old, value)
		}
		set(&n.Options, key, value)
		return nil
	}
	on, err := strconv.ParseBool(value)
	if err != nil {
		return invalid("option %q: value %q: want true or false", key, value)
	}
	*flag = on
	return nil
}

// OptRoutes is the key of the network option that lists static routes for the network's containers. The routes are
// separated by spaces, and each has the form DESTINATION,GATEWAY[,METRIC].
const OptRoutes = "com.docker.network.routes"

// OptEncrypted is the key of the overlay driver option that enables encryption. If the option is present with an empty
// value, encryption is enabled.
const OptEncrypted = "encrypted"

// EncryptByDefault enables encryption for an overlay network that is about to be created, unless its options already
// say whether to encrypt. Only the API of Docker's original libnetwork leaves encryption off by default.
func EncryptByDefault(draft *Network) {
	for name := range draft.Options {
		if strings.EqualFold(name, OptEncrypted) {
			return
		}
	}
	if draft.Driver == "overlay" {
		set(&draft.Options, OptEncrypted, "true")
	}
}

// SetOption sets an option on an endpoint that is not committed yet. The MAC address option sets e.MAC; all others are
// stored as driver options.
func (e *Endpoint) SetOption(key, value string) error {
	if key == optMAC {
		return e.SetMAC(value)
	}
	set(&e.Options, key, value)
	return nil
}

// SetMAC parses text and sets it as the endpoint's requested MAC address. If text is empty, the driver chooses the
// address.
func (e *Endpoint) SetMAC(text string) (err error) {
	if text == "" {
		e.MAC = netstate.MAC{}
		return nil
	}
	if e.MAC, err = netstate.ParseMAC(text); err != nil {
		return E("", Invalid, err)
	}
	if e.MAC.IsZero() {
		return invalid("MAC address %q: not valid for an interface; choose another, or omit it", text)
	}
	return nil
}

func set(options *map[string]string, key, value string) {
	if *options == nil {
		*options = make(map[string]string)
	}
	(*options)[key] = value
}

// AddNames adds network-wide aliases to the endpoint, skipping empty and duplicate names.
func (e *Endpoint) AddNames(names ...string) {
	e.MyAliases = slices.Clone(e.MyAliases) // the slice may be shared with a committed record, which must not change
	for _, name := range names {
		if name != "" && !slices.Contains(e.MyAliases, name) {
			e.MyAliases = append(e.MyAliases, name)
		}
	}
}

// SetAddresses sets the endpoint's requested IP addresses. If ipv4 or ipv6 is the zero Addr, the IPAM driver chooses
// that address.
func (e *Endpoint) SetAddresses(ipv4, ipv6 netip.Addr, linkLocal []netip.Addr) {
	ipv4, ipv6 = ipv4.Unmap(), ipv6.Unmap()
	// Use full-length prefixes for now. Address allocation replaces the lengths with the subnet's prefix length.
	e.IPv4, e.IPv6, e.LinkLocal = netip.PrefixFrom(ipv4, ipv4.BitLen()), netip.PrefixFrom(ipv6, ipv6.BitLen()), nil
	for _, address := range linkLocal {
		bits := 64 // RFC 4291 section 2.5.6
		if address = address.Unmap(); address.Is4() {
			bits = 16 // RFC 3927 section 2.1
		}
		e.LinkLocal = append(e.LinkLocal, netip.PrefixFrom(address, bits))
	}
}

// SetNamespace sets the network namespace of a sandbox that is not committed yet. It returns an error if an earlier
// option has already chosen a different Namespace.Kind.
func (s *Sandbox) SetNamespace(n Namespace) error {
	if had := s.Namespace.Kind; had != Own && had != n.Kind {
		return invalid("namespace: kinds %q and %q conflict; omit one of the options", had, n.Kind)
	}
	s.Namespace = n
	return nil
}

// ParsePoolConfig parses the address settings of a subnet: the subnet (pool) and the range for automatic addresses
// (subPool), both in CIDR form, the gateway, and the auxiliary addresses by name. The IPAM driver chooses any value that
// is left empty. Host bits are an error in pool, but are ignored in subPool, as in Docker.
func ParsePoolConfig(pool, subPool, gateway string, aux map[string]string) (out PoolConfig, err error) {
	if out.Pool, err = parsePrefix("subnet", pool); err != nil {
		return out, err
	}
	if masked := out.Pool.Masked(); masked != out.Pool {
		return PoolConfig{}, invalid("subnet %q: has bits set beyond its length; did you mean %q?", pool, masked)
	}
	if out.SubPool, err = parsePrefix("address range", subPool); err != nil {
		return out, err
	}
	out.SubPool = out.SubPool.Masked()
	if out.Gateway, err = parseAddr("gateway", gateway); err != nil {
		return out, err
	}
	for name, text := range aux {
		if out.Aux == nil {
			out.Aux = make(map[string]netip.Addr)
		}
		if out.Aux[name], err = parseAddr(fmt.Sprintf("auxiliary address %q", name), text); err != nil {
			return out, err
		}
	}
	return out, out.Check()
}

func parsePrefix(what, text string) (netip.Prefix, error) {
	if text == "" {
		return netip.Prefix{}, nil
	}
	p, err := netip.ParsePrefix(text)
	if err != nil {
		return netip.Prefix{}, invalid("%s %q: not in CIDR form, as 192.0.2.0/24", what, text)
	}
	return p, nil
}

// parseAddr parses an IP address. It also accepts CIDR form, such as 192.0.2.1/24, which legacy callers use.
func parseAddr(what, text string) (netip.Addr, error) {
	if text == "" {
		return netip.Addr{}, nil
	}
	address, err := netip.ParseAddr(text)
	if p, prefixErr := netip.ParsePrefix(text); err != nil && prefixErr == nil {
		address = p.Addr()
	} else if err != nil {
		return netip.Addr{}, invalid("%s %q: not an IP address", what, text)
	}
	return address.Unmap(), nil
}

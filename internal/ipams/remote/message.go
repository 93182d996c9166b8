package remote

import (
	"fmt"
	"net/netip"
	"strings"
	"unicode"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/plugin"
	"github.com/docker/libnetwork/internal/plugin/protocol"
)

// Limits on a plugin's replies.
const (
	maxText  = 1024 // bytes in an ID or name
	maxData  = 64
	maxDatum = 4096 // bytes per key or value
)

// refuse returns the error for an invalid reply from a buggy or malicious plugin.
func refuse(format string, values ...any) error {
	return plugin.Uncertain(cnm.E("", cnm.Internal, fmt.Errorf("the plugin's answer: "+format, values...)))
}

// validText reports whether text is short enough and has no control characters.
func validText(text string) bool {
	return len(text) <= maxText && !strings.ContainsFunc(text, unicode.IsControl)
}

func checkData(data map[string]string) error {
	if len(data) > maxData {
		return refuse("there are %d data entries; want %d at most", len(data), maxData)
	}
	for key, value := range data {
		if len(key) > maxDatum || len(value) > maxDatum {
			return refuse("data entry %.60q: is longer than %d bytes", key, maxDatum)
		}
	}
	return nil
}

// parsePool validates the reply to RequestPool.
func parsePool(reply protocol.RequestPoolReply, r cnm.PoolRequest) (cnm.Pool, error) {
	if reply.PoolID == "" || !validText(reply.PoolID) {
		return cnm.Pool{}, refuse("pool %.60q: is not a valid id", reply.PoolID)
	}
	prefix, err := netip.ParsePrefix(reply.Pool)
	if err != nil || prefix.Addr().Is4In6() {
		return cnm.Pool{}, refuse("subnet %.60q: want one in CIDR form, as 192.0.2.0/24", reply.Pool)
	}
	prefix = prefix.Masked()
	switch asked := r.Pool; {
	case prefix.Addr().Is6() != wantsIPv6(r):
		return cnm.Pool{}, refuse("subnet %q: is of the other address family", prefix)
	case prefix.Addr().IsLoopback() || prefix.Addr().IsMulticast():
		return cnm.Pool{}, refuse("subnet %q: is not valid for a network", prefix)
	case !automatic(asked) && prefix != asked.Masked():
		return cnm.Pool{}, refuse("subnet %q: differs from the requested %q", prefix, asked.Masked())
	case asked.IsValid() && prefix.Bits() != asked.Bits():
		return cnm.Pool{}, refuse("subnet %q: the requested length is %d", prefix, asked.Bits())
	}
	if err := checkData(reply.Data); err != nil {
		return cnm.Pool{}, err
	}
	pool := cnm.Pool{ID: reply.PoolID, Prefix: prefix, Meta: reply.Data}
	return pool, normaliseGateway(pool)
}

// normaliseGateway validates the gateway address in a pool's metadata. If the address has no prefix length, it adds the
// pool's prefix length.
func normaliseGateway(pool cnm.Pool) error {
	given := pool.Meta[protocol.GatewayAddress]
	if given == "" {
		return nil
	}
	gateway, err := netip.ParsePrefix(given)
	if err != nil {
		var address netip.Addr
		if address, err = netip.ParseAddr(given); err == nil {
			gateway = netip.PrefixFrom(address.Unmap().WithZone(""), pool.Prefix.Bits())
		}
	}

	inPoolFamily := err == nil && gateway.Addr().Is4() == pool.Prefix.Addr().Is4()
	if inPoolFamily && gateway.Addr().IsUnspecified() {
		// The plugin returned an unspecified gateway, such as 0.0.0.0. That means that no gateway address should be
		// requested, because the plugin's network driver supplies one.
		pool.Meta[protocol.GatewayAddress] = netip.PrefixFrom(gateway.Addr(), 0).String()
		return nil
	}

	if !inPoolFamily || !isHostAddress(gateway.Addr()) || !gateway.IsValid() {
		return refuse("gateway %.60q: is not a host address in the address family of the subnet %q", given, pool.Prefix)
	}
	pool.Meta[protocol.GatewayAddress] = gateway.String()
	return nil
}

// parseAddress validates the reply to RequestAddress. pool is the zero Prefix if it is unknown. Whether an
// address or a gateway may lie outside its pool depends on the network driver, so the allocator checks that.
func parseAddress(reply protocol.RequestAddressReply, r cnm.AddressRequest, pool netip.Prefix) (cnm.Address, error) {
	if err := checkData(reply.Data); err != nil {
		return cnm.Address{}, err
	}
	if reply.Address == "" {
		// A plugin that does not manage addresses has a /0 pool. It may return none, unless a specific one was
		// requested.
		mayBeUnmanaged := !pool.IsValid() || pool.Bits() == 0
		if !r.Address.IsValid() && mayBeUnmanaged {
			return cnm.Address{Meta: reply.Data}, nil
		}
		return cnm.Address{}, refuse("there is no address")
	}

	prefix, err := netip.ParsePrefix(reply.Address)
	if err != nil || prefix.Addr().Is4In6() {
		return cnm.Address{}, refuse("address %.60q: want one in CIDR form, as 192.0.2.7/24", reply.Address)
	}
	address := prefix.Addr()
	switch {
	case !isHostAddress(address) || prefix.Bits() == 0:
		return cnm.Address{}, refuse("address %q: is not a valid host address", prefix)
	case r.Address.IsValid() && address != r.Address.Unmap():
		return cnm.Address{}, refuse("address %q: differs from the requested %q", prefix, r.Address)
	case pool.IsValid() && pool.Addr().Is4() != address.Is4():
		return cnm.Address{}, refuse("address %q: is not in the address family of the subnet %q", prefix, pool)
	}
	return cnm.Address{Prefix: prefix, Meta: reply.Data}, nil
}

func isHostAddress(a netip.Addr) bool {
	return !a.IsUnspecified() && !a.IsLoopback() && !a.IsMulticast() && !a.Is4In6()
}

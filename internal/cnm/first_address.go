package cnm

import (
	"context"
	"net/netip"
)

// RouterAddress returns the address that a router has by convention: the first host address of a subnet. It returns the
// zero Addr for a subnet of one or two addresses, which has no such convention (RFC 3021).
func RouterAddress(subnet netip.Prefix) netip.Addr {
	if !subnet.IsValid() || subnet.Addr().BitLen()-subnet.Bits() < 2 {
		return netip.Addr{}
	}
	return subnet.Masked().Addr().Next()
}

// InferredGateway returns the gateway that the original library and Docker up to version 28 give a subnet for which the
// user names none: the first address of the address range, or of the subnet if addressRange is zero.
func InferredGateway(subnet, addressRange netip.Prefix) netip.Addr {
	first := RouterAddress(subnet)
	if start := addressRange.Masked().Addr(); first.IsValid() && first.Less(start) {
		return start
	}
	return first
}

type inferGatewaysKey struct{}

// InferringGateways returns a context in which a new macvlan or ipvlan network gets an [InferredGateway] for each subnet
// that has none.
func InferringGateways(ctx context.Context) context.Context {
	return context.WithValue(ctx, inferGatewaysKey{}, true)
}

// InfersGateways reports whether ctx comes from InferringGateways.
func InfersGateways(ctx context.Context) bool { return ctx.Value(inferGatewaysKey{}) != nil }

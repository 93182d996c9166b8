package cluster

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/fnv"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
)

// This file derives the IPsec parameters of an encrypted swarm network the way Docker Engine does. Every host computes
// the same values from the cluster's shared keys, so no negotiation is needed.

// Channels returns the IPsec security associations between this host and each of the others, for encrypted swarm
// networks. The swarm manager provides three keys, and replaces the oldest every 12 hours. A host sends with the second
// oldest key and accepts all three, so hosts can rotate in any order.
func Channels(local netip.Addr, others []netip.Addr, port uint16, keys []Key) ([]netstate.SAPair, error) {
	if err := CheckChannel(local); err != nil {
		return nil, err
	}
	if len(keys) == 0 {
		return nil, cnm.E("", cnm.Unavailable, errors.New("the cluster manager has not provided keys for encrypted networks yet"))
	}
	keys, err := SortKeys(keys)
	if err != nil {
		return nil, err
	}
	var out []netstate.SAPair
	for _, remote := range others {
		remote = remote.Unmap()
		if !remote.Is4() || remote == local {
			continue // skip this host, and hosts without IPv4, which cannot be in an encrypted network
		}
		c := netstate.SAPair{Local: local, Remote: remote, Port: port, Sends: association(local, remote, keys[min(1, len(keys)-1)])}
		for _, key := range keys {
			c.Takes = append(c.Takes, association(remote, local, key))
		}
		slices.SortFunc(c.Takes, func(a, b netstate.Association) int { return cmp.Compare(a.SPI, b.SPI) })
		out = append(out, c)
	}
	slices.SortFunc(out, func(a, b netstate.SAPair) int { return a.Remote.Compare(b.Remote) })
	return slices.CompactFunc(out, func(a, b netstate.SAPair) bool { return a.Remote == b.Remote }), nil
}

// CheckChannel returns an error unless local is an IPv4 address, which encrypted swarm networks require.
func CheckChannel(local netip.Addr) error {
	if local.Is4() {
		return nil
	}
	return cnm.E("", cnm.Unsupported, fmt.Errorf("this host's data path address is %s, and encrypted networks need IPv4 between hosts; "+
		"have it join with an IPv4 address (--data-path-addr), or create the network without the option encrypted", local))
}

// SortKeys returns the keys, oldest first. It returns an Invalid error if a key does not have an AES key length.
func SortKeys(keys []Key) ([]Key, error) {
	for _, key := range keys {
		if !slices.Contains([]int{16, 24, 32}, len(key.Secret)) {
			return nil, cnm.E("", cnm.Invalid, fmt.Errorf("key: has %d bytes; want 16, 24 or 32", len(key.Secret)))
		}
	}
	return slices.SortedStableFunc(slices.Values(keys), Key.compare), nil
}

// association returns the IPsec security association from one host to another. The SPI is a hash of both addresses and
// key.Time. The SPI is also appended to the secret as the cipher's salt.
func association(from, to netip.Addr, key Key) netstate.Association {
	sum := fnv.New32a()
	source, destination := from.As16(), to.As16()
	// Writing to a hash never fails.
	_, _ = sum.Write(source[:])
	_, _ = sum.Write(binary.BigEndian.AppendUint32(nil, uint32(key.Time)))
	_, _ = sum.Write(destination[:])
	spi := sum.Sum32()
	return netstate.Association{SPI: spi, Key: netstate.Secret(binary.BigEndian.AppendUint32(slices.Clip(slices.Clone(key.Secret)), spi))}
}

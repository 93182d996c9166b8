package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/netip"
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/api"
)

// On a network with an IPv6 subnet, a manager assigns each container one address, of either family at random. A Docker host that gets
// an IPv6 address takes the lowest IPv4 address that is free locally, without telling the manager. This host therefore asks for specific
// IPv4 addresses, from the upper half of a subnet.

// ipv4Subnets returns the IPv4 subnets of a network in the manager's order, which is also the order of their VNIs.
func ipv4Subnets(n *api.Network) []*api.IPAMConfig {
	if n.IPAM == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(n.IPAM.Configs), isIPv6)
}

func hasIPv6Subnet(n *api.Network) bool {
	return n.IPAM != nil && slices.ContainsFunc(n.IPAM.Configs, isIPv6)
}

// isIPv6 reads the subnet, because Docker does not set the field Family.
func isIPv6(config *api.IPAMConfig) bool {
	subnet, err := netip.ParsePrefix(config.Subnet)
	return err == nil && subnet.Addr().Is6()
}

const (
	// candidateTime is how long a request for an address runs alone. A manager does not refuse an address that is in use: it never replies.
	candidateTime = 250 * time.Millisecond
	// upperRounds is how many of those periods pass before the lower half is used too.
	upperRounds = 20
)

// attachIPv4 gets an IPv4 address on a network that also has an IPv6 subnet.
func (h *host) attachIPv4(ctx context.Context, n *api.Network) (*attachment, error) {
	type result struct {
		given *attachment
		err   error
	}
	ctx, cancel := context.WithTimeout(ctx, attachTime)
	results, running := make(chan result), 0
	defer func() {
		cancel()
		for ; running > 0; running-- {
			if late := <-results; late.err == nil {
				h.release(late.given.task)
			}
		}
	}()
	ticker := time.NewTicker(candidateTime)
	defer ticker.Stop()
	tried := make(map[netip.Addr]bool)
	for round := 0; ctx.Err() == nil; round++ {
		if address, found := h.candidate(n, round < upperRounds, tried); found {
			tried[address] = true
			running++
			go func() {
				given, err := h.attach(ctx, n.ID, address)
				results <- result{given, err}
			}()
		}
		select {
		case r := <-results:
			running--
			if refused := new(refusal); !errors.As(r.err, refused) || refused.status != http.StatusConflict {
				return r.given, r.err
			}
		case <-ticker.C:
		case <-ctx.Done():
		}
	}
	return nil, refusal{http.StatusServiceUnavailable, fmt.Errorf("the manager has assigned no IPv4 address within %s: the subnet may be full, "+
		"or this host drained or paused; choose a free address with --ip", attachTime)}
}

// mostDraws bounds the search for a candidate in a small subnet.
const mostDraws = 256

// candidate returns a random host address of a network's IPv4 ranges that is not known to be in use and has not been tried.
func (h *host) candidate(n *api.Network, upperHalf bool, tried map[netip.Addr]bool) (netip.Addr, bool) {
	configs := ipv4Subnets(n)
	for draw := 0; draw < mostDraws && len(configs) > 0; draw++ {
		config := configs[rand.N(len(configs))] //nolint:gosec // it only spreads the requests of hosts
		subnet, err := netip.ParsePrefix(config.Subnet)
		if err != nil {
			continue
		}
		from, err := netip.ParsePrefix(config.Range)
		if err != nil {
			from = subnet
		}
		address := randomAddress(from, upperHalf)
		isHost := subnet.Contains(address.Prev()) && subnet.Contains(address.Next())
		if isHost && !tried[address] && address.String() != config.Gateway && !h.attachments.holds(n.ID, address) {
			return address, true
		}
	}
	return netip.Addr{}, false
}

// randomAddress returns an address of an IPv4 prefix, or of its upper half.
func randomAddress(from netip.Prefix, upperHalf bool) netip.Addr {
	size := uint64(1) << (from.Addr().BitLen() - from.Bits())
	offset := rand.N(size) //nolint:gosec // it only spreads the requests of hosts
	if upperHalf {
		offset |= size / 2
	}
	bytes := from.Masked().Addr().As4()
	binary.BigEndian.PutUint32(bytes[:], binary.BigEndian.Uint32(bytes[:])+uint32(offset)) //nolint:gosec // an IPv4 prefix has at most 2^32 addresses
	return netip.AddrFrom4(bytes)
}

// holds reports whether this host has an address of a network.
func (a *attachments) holds(network string, address netip.Addr) bool {
	_, there := a.edit(func(is *attachment) bool { return is.network.ID == network && is.has(address) }, func(*attachment) {})
	return there
}

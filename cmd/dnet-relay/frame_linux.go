package main

import (
	"encoding/binary"
	"net"

	"github.com/docker/libnetwork/internal/cluster/nat/relay"
)

const (
	headerBytes = 12
	// longestFrame is the largest payload that pion/turn carries, in bytes.
	longestFrame = 1536
	// queued is how many frames may wait for one host. More are dropped, so that a slow host holds up no other.
	queued = 512
	realm  = "dnet"
)

// hubAddress is the only TURN peer of every client, so that each needs one permission and one channel. No packet has this address.
func hubAddress() *net.UDPAddr { return &net.UDPAddr{IP: net.IPv4(192, 0, 0, 8), Port: relay.Port} }

// frame is a header and a WireGuard packet. The header names the receiver on the way to the server, and the sender on the way from it.
type frame []byte

func (f frame) host() relay.HostID { return relay.HostID(f[:8]) }

func (f frame) setHost(id relay.HostID) { copy(f, id[:]) }

// ports returns the WireGuard ports of the sender and the receiver.
func (f frame) ports() (from, to uint16) {
	return binary.BigEndian.Uint16(f[8:]), binary.BigEndian.Uint16(f[10:])
}

func (f frame) setPorts(from, to uint16) {
	binary.BigEndian.PutUint16(f[8:], from)
	binary.BigEndian.PutUint16(f[10:], to)
}

func offer(queue chan<- frame, f frame) {
	select {
	case queue <- f:
	default:
	}
}

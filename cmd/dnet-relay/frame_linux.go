package main

import (
	"encoding/binary"
	"net"

	"github.com/docker/libnetwork/internal/cluster/nat/relay"
)

const (
	headerBytes = 12
	// maxFrame is the largest payload that pion/turn carries, in bytes.
	maxFrame = 1536
	// queued is the maximum number of frames in the queue for one host. Further frames are dropped, so that a slow host
	// does not delay the others.
	queued = 512
	realm  = "dnet"
)

// hubAddress returns the placeholder address that every client uses as its only TURN peer, so that each client needs
// just one TURN permission and one channel. No IP packet is ever sent to this address.
func hubAddress() *net.UDPAddr { return &net.UDPAddr{IP: net.IPv4(192, 0, 0, 8), Port: relay.Port} }

// frame is a WireGuard packet preceded by a relay header. On the way to the server the header names the receiving host;
// on the way from the server it names the sending host.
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

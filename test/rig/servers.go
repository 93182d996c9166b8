package rig

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"sync"

	"github.com/docker/libnetwork/internal/kernel"
)

// Answer says how a container's server answers a health check.
type Answer int

// The answers. A server refuses unless a test says otherwise.
const (
	Refuses Answer = iota
	Accepts
	Hangs
)

// Servers holds the answers of a host's containers, and records which of their connections the daemon aborts.
type Servers struct {
	answers sync.Map // Answer by netip.Addr
	aborted sync.Map // the netip.Addr of each peer
}

// Set changes the answer of the server at an address.
func (s *Servers) Set(address netip.Addr, answer Answer) { s.answers.Store(address, answer) }

// Aborted reports whether the daemon has aborted its containers' connections to an address.
func (s *Servers) Aborted(peer netip.Addr) bool {
	_, is := s.aborted.Load(peer)
	return is
}

// Dial implements kernel.Container.
func (c container) Dial(ctx context.Context, _, _, address string) (net.Conn, error) {
	to, _ := netip.ParseAddrPort(address) // a zero address has no server

	switch answer, _ := c.servers.answers.Load(to.Addr()); answer {
	case Accepts:
		conn, server := net.Pipe()
		return conn, server.Close()
	case Hangs:
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return nil, errors.New("connection refused")
}

// Forget implements kernel.Container.
func (c container) Forget(_ context.Context, _ string, departed kernel.Departed) error {
	for _, peer := range departed.Ended {
		c.servers.aborted.Store(peer, true)
	}
	return nil
}

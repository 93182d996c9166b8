// Package registry records which optional features a program has linked: remote stores, gossip, encryption and the DHCP
// client. Each registers itself when its package is imported, as database/sql drivers do.
package registry

import (
	"log/slog"
	"maps"
	"slices"
	"sync"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cluster/local"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/datastore/remotestore"
	"github.com/docker/libnetwork/internal/kernel"
)

// OpenStore opens a remote store without contacting its servers.
type OpenStore func(address string, options remotestore.Options) (cnm.Store, error)

// OpenGossip returns a gossip node that has not joined a cluster yet. mtu is the maximum packet size, including headers.
// Zero selects a default for a path MTU of 1500.
type OpenGossip func(host *local.Host, mtu int, sockets cluster.Sockets, log *slog.Logger) cluster.Member

var (
	mu     sync.Mutex // guards what follows
	stores = make(map[string]OpenStore)
	gossip OpenGossip

	encryption kernel.OpenWireGuard
	dhcp       OpenDHCP
)

// OpenDHCP is a constructor of the IPAM driver that leases addresses from DHCP servers.
type OpenDHCP func(cnm.ClientSockets) cnm.Lender

// AddStore registers a store provider. The packages under stores call it from init.
func AddStore(provider string, open OpenStore) {
	mu.Lock()
	defer mu.Unlock()
	stores[provider] = open
}

// AddGossip registers the gossip implementation. Package gossip calls it from init.
func AddGossip(open OpenGossip) {
	mu.Lock()
	defer mu.Unlock()
	gossip = open
}

// AddEncryption registers the WireGuard implementation. Package encryption calls it from init.
func AddEncryption(open kernel.OpenWireGuard) {
	mu.Lock()
	defer mu.Unlock()
	encryption = open
}

// AddDHCP registers the DHCP client. Package dhcp calls it from init.
func AddDHCP(open OpenDHCP) {
	mu.Lock()
	defer mu.Unlock()
	dhcp = open
}

// DHCP returns the constructor of the DHCP IPAM driver, or nil if the program does not import package dhcp.
func DHCP() OpenDHCP {
	mu.Lock()
	defer mu.Unlock()
	return dhcp
}

// Encryption returns the WireGuard constructor, or nil if the program does not import package encryption.
func Encryption() kernel.OpenWireGuard {
	mu.Lock()
	defer mu.Unlock()
	return encryption
}

// Store returns the constructor of a store provider, or nil if the program does not import its package. It also returns
// the names of all registered providers.
func Store(provider string) (open OpenStore, known []string) {
	mu.Lock()
	defer mu.Unlock()
	return stores[provider], slices.Sorted(maps.Keys(stores))
}

// Gossip returns the constructor of gossip nodes, or nil if the program does not import package gossip.
func Gossip() OpenGossip {
	mu.Lock()
	defer mu.Unlock()
	return gossip
}

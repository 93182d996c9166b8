// Package registry knows what a program has linked beside the library: stores on servers,
// gossip, encryption, and the client of DHCP. Each registers itself when its package is imported, as drivers of database/sql do.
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

// OpenStore opens a store. The servers are not asked yet.
type OpenStore func(address string, options remotestore.Options) (cnm.Store, error)

// OpenGossip returns a gossip node that has not joined yet. MTU bounds its packets, with their headers; zero suits a path of 1500 bytes.
type OpenGossip func(host *local.Host, mtu int, sockets cluster.Sockets, log *slog.Logger) cluster.Member

var (
	mu     sync.Mutex // guards what follows
	stores = make(map[string]OpenStore)
	gossip OpenGossip

	encryption kernel.OpenWireGuard
	dhcp       OpenDHCP
)

// OpenDHCP returns the address manager that asks DHCP servers.
type OpenDHCP func(cnm.ClientSockets) cnm.Lender

// AddStore registers a kind of store. It is called by packages below stores when they are
// initialised.
func AddStore(provider string, open OpenStore) {
	mu.Lock()
	defer mu.Unlock()
	stores[provider] = open
}

// AddGossip registers gossip. It is called by package gossip when it is initialised.
func AddGossip(open OpenGossip) {
	mu.Lock()
	defer mu.Unlock()
	gossip = open
}

// AddEncryption registers encryption. It is called by package encryption when it is initialised.
func AddEncryption(open kernel.OpenWireGuard) {
	mu.Lock()
	defer mu.Unlock()
	encryption = open
}

// AddDHCP registers the client of DHCP. It is called by package dhcp when it is initialised.
func AddDHCP(open OpenDHCP) {
	mu.Lock()
	defer mu.Unlock()
	dhcp = open
}

// DHCP returns how to ask DHCP servers, or nil if the program has not linked it.
func DHCP() OpenDHCP {
	mu.Lock()
	defer mu.Unlock()
	return dhcp
}

// Encryption returns how to encrypt, or nil if the program has not linked it.
func Encryption() kernel.OpenWireGuard {
	mu.Lock()
	defer mu.Unlock()
	return encryption
}

// Store returns how to open a kind of store, nil if the program has not linked it, and the kinds
// that it has.
func Store(provider string) (open OpenStore, known []string) {
	mu.Lock()
	defer mu.Unlock()
	return stores[provider], slices.Sorted(maps.Keys(stores))
}

// Gossip returns how to take part in a cluster, or nil if the program has not linked it.
func Gossip() OpenGossip {
	mu.Lock()
	defer mu.Unlock()
	return gossip
}

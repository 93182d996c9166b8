// Package discovery registers nodes in a store, or reads them from a list, and reports those that join and leave.
//
// Deprecated: Use engine.OpenNodes.
package discovery

import (
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/datastore/discovery"
)

// These are the default values for the fields of Options and Source.
const (
	DefaultHeartbeat = discovery.DefaultHeartbeat
	DefaultTTL       = discovery.DefaultTTL
	DefaultPath      = discovery.DefaultPath
)

// These aliases export the node discovery types. Static and Registry are the two implementations of Watcher.
//
//nolint:revive // each type is documented where it is defined
type (
	Node     = discovery.Node
	Change   = discovery.Change
	Watcher  = discovery.Watcher
	Static   = discovery.Static
	Options  = discovery.Options
	Registry = discovery.Registry
	Source   = discovery.Source
)

// New returns a registry of nodes in an engine.Store.
func New(store cnm.Store, options Options) (*Registry, error) { return discovery.New(store, options) }

// ParseNode parses HOST:PORT.
func ParseNode(text string) (Node, error) { return discovery.ParseNode(text) }

// ParseStatic parses a list such as "192.0.2.[1-20]:2377,backup:2377".
func ParseStatic(text string) (Static, error) { return discovery.ParseStatic(text) }

// ParseSource parses a discovery URL whose scheme is "nodes" or one of the store providers.
func ParseSource(text string, providers ...string) (Source, error) {
	return discovery.ParseSource(text, providers...)
}

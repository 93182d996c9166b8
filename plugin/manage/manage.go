// Package manage lists and prunes the networks, endpoints and addresses that a running dnet plugin keeps for Docker.
//
// Deprecated: Run "dnet plugin ls" or "dnet plugin prune".
package manage

import (
	"context"

	"github.com/docker/libnetwork/internal/runtimes/docker/manage"
)

// List and Prune are the method names to pass to Ask. Folder is the directory that holds plugin sockets.
const (
	List   = manage.List
	Prune  = manage.Prune
	Folder = manage.Folder
)

// Requests and replies.
//
//nolint:revive // each type is documented where it is defined
type (
	Listing        = manage.Listing
	ListedNetwork  = manage.ListedNetwork
	ListedEndpoint = manage.ListedEndpoint
	ListedPool     = manage.ListedPool
	ListedAddress  = manage.ListedAddress
	PruneRequest   = manage.PruneRequest
	KeptNetwork    = manage.KeptNetwork
	PruneReply     = manage.PruneReply
)

// Ask calls a method of the plugin at a Unix socket.
func Ask(ctx context.Context, socket, method string, request, reply any) error {
	return manage.Ask(ctx, socket, method, request, reply)
}

// SocketPath returns where Docker looks for a plugin's socket.
func SocketPath(name string) string { return manage.SocketPath(name) }

// CheckName returns an error if name is not a valid plugin name.
func CheckName(name string) error { return manage.CheckName(name) }

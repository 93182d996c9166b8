// Package gossip adds support for clusters whose nodes exchange endpoints by gossip, such as Docker Swarm. Import it
// for its side effect:
//
//	import _ "github.com/docker/libnetwork/gossip"
package gossip

import (
	"log/slog"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cluster/local"
	"github.com/docker/libnetwork/internal/registry"
	"github.com/docker/libnetwork/internal/swarm/gossip"
)

func init() {
	registry.AddGossip(func(host *local.Host, mtu int, sockets cluster.Sockets, log *slog.Logger) cluster.Member {
		return gossip.NewNode(host, mtu, sockets, log)
	})
}

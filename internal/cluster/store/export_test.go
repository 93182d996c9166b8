package store

import (
	"log/slog"

	"github.com/docker/libnetwork/internal/cluster/liveness"
	"github.com/docker/libnetwork/internal/cluster/local"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/kernel/nokernel"
	"github.com/docker/libnetwork/internal/registry/providers"
)

// NewBare returns the table of a host without features or probes. Disk may be nil.
func NewBare(shared, disk cnm.Store, node string) *Table {
	log := slog.New(slog.DiscardHandler)
	c := core.New(nokernel.Host{}, nil, log)
	c.LoadSelf(func(self *cnm.Self) { self.ID = node })
	return New(Options{Store: shared, Disk: disk, Local: &local.Host{Core: c, Drivers: &providers.Set{}}, Liveness: liveness.New(c.View(), nil, log), Log: log})
}

package address

import (
	"context"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/plugin"
)

// prepareManager returns a network's IPAM driver for an allocation, as [providers.Set.Manager] does. A plugin first gets
// the releases that it has missed, so that it can allocate those pools and addresses again.
func (f *Feature) prepareManager(ctx context.Context, n *cnm.Network) (cnm.IPAM, cnm.IPAMPlugin, error) {
	manager, remote, err := f.Drivers.Manager(n.IPAM.Driver)
	if remote != nil {
		err = plugin.IfUnreachable(f.Outbox.Flush(ctx, func(m *cnm.Message) bool { return m.IPAM == n.IPAM.Driver }))
	}

	return manager, remote, err
}

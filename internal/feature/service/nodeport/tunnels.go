package nodeport

import (
	"context"
	"errors"
	"reflect"

	"github.com/docker/libnetwork/internal/cnm"
)

// keyTunnels is the local store key of the ingress tunnels, and tunnelsVersion is their format version.
const (
	keyTunnels     = "handovers"
	tunnelsVersion = 1
)

// LoadTunnels restores the list of ingress tunnels from the local store into this host's own record (cnm.Self). The list
// is stored because the tunnels keep carrying connections while the daemon is stopped.
func (f *Feature) LoadTunnels(ctx context.Context, disk cnm.Store) {
	var tunnels []cnm.IngressTunnel
	err := disk.View(ctx, func(tx cnm.Tx) error {
		value, err := tx.Get(keyTunnels)
		if err == nil {
			tunnels, err = cnm.UnmarshalList[cnm.IngressTunnel](value, tunnelsVersion)
		}
		return err
	})
	if err != nil && !errors.Is(err, cnm.NotFound) {
		f.Log.Warn("restore: re-creating the tunnels for published service ports", "error", err)
	}
	f.Core.LoadSelf(func(self *cnm.Self) { self.IngressTunnels = tunnels })
}

func (f *Feature) currentTunnels() []cnm.IngressTunnel { return f.Core.View().Self().IngressTunnels }

func (f *Feature) commitTunnels(ctx context.Context, tunnels []cnm.IngressTunnel) error {
	if current := f.currentTunnels(); len(tunnels)+len(current) == 0 || reflect.DeepEqual(tunnels, current) {
		return nil
	}
	value, err := cnm.MarshalList(tunnels, tunnelsVersion)
	if err != nil {
		return err
	}
	return f.Core.SetSelf(ctx, func(self *cnm.Self) { self.IngressTunnels = tunnels }, cnm.KeyValue{Key: keyTunnels, Value: value})
}

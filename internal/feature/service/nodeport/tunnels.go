package nodeport

import (
	"context"
	"errors"
	"reflect"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/netstate"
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

	if slices.ContainsFunc(tunnels, cnm.IngressTunnel.IsOpen) {
		tunnels = openWithTable(tunnels, f.kernelHasTable(ctx)) // there is none after a reboot
	}

	f.Core.LoadSelf(func(self *cnm.Self) { self.IngressTunnels = tunnels })
}

// kernelHasTable reports whether the kernel has a forwarding table, with any ports.
func (f *Feature) kernelHasTable(ctx context.Context) bool {
	anyTable := netstate.Ingress{Ports: make([]netstate.IngressPort, 1)}
	return f.Core.KernelHas(ctx, core.OnHost(anyTable), false)
}

func (f *Feature) currentTunnels() []cnm.IngressTunnel { return f.Core.View().Self().IngressTunnels }

// openWithTable returns a copy of the tunnels in which those in use are open if there is a forwarding table, and closed
// if there is none.
func openWithTable(tunnels []cnm.IngressTunnel, hasTable bool) []cnm.IngressTunnel {
	out := slices.Clone(tunnels)
	for i := range out {
		out[i].Closed = !out[i].Idle && !hasTable
	}

	return out
}

// planInterimTunnels returns the tunnels to use while the forwarding table is rewritten. A tunnel is open only if both the
// old and the new table have rules for it. Without those rules, the host would route a forwarded connection like any
// packet, and a firewall would reject it. A dropped SYN is sent again.
func planInterimTunnels(current, wanted []cnm.IngressTunnel) []cnm.IngressTunnel {
	out := withRoutesOf(current, wanted)
	for i, tunnel := range out {
		isSameAndOpen := func(t cnm.IngressTunnel) bool { return t.Encrypted == tunnel.Encrypted && t.IsOpen() }
		staysOpen := slices.ContainsFunc(current, isSameAndOpen) && slices.ContainsFunc(wanted, isSameAndOpen)
		out[i].Closed = !tunnel.Idle && !staysOpen
	}

	return out
}

// withRoutesOf returns the wanted tunnels, extended so that they keep the routes of the current ones. The routes must
// stay until the forwarding table stops using them. Otherwise packets for a tunnel leave by the default route, and Linux
// deletes the conntrack entries of masqueraded connections, which then cannot be reset.
func withRoutesOf(current, wanted []cnm.IngressTunnel) []cnm.IngressTunnel {
	out := slices.Clone(wanted)
	for _, old := range current {
		switch i := slices.IndexFunc(out, func(t cnm.IngressTunnel) bool { return t.Encrypted == old.Encrypted }); {
		case old.Idle:
		case i < 0:
			out = append(out, old)
		case out[i].Idle:
			out[i] = old
		default:
			out[i].IPv6 = out[i].IPv6 || old.IPv6
			out[i].Wide = out[i].Wide && old.Wide
		}
	}
	return out
}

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

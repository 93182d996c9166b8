package underlay

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/intervals"
	"github.com/docker/libnetwork/internal/netstate"
)

// Follow has networks and other hosts follow when this host gets another address, or a host another MTU.
func (u *Underlay) Follow(ctx context.Context) {
	// The MTU may have changed while the daemon was down.
	for failed := u.resizeHandedOver(ctx) != nil; ; {
		was := *u.way.Load()
		if is := u.findWay(ctx, was); is != was || failed {
			if is.Address != was.Address || is.Least != was.Least {
				u.Log.Info("this host's address or the cluster's MTU has changed", "address", is.Address, "before", was.Address, "mtu", is.Least, "mtu before", was.Least)
			}
			err := u.adopt(ctx, is)
			if failed = err != nil; failed && ctx.Err() == nil {
				u.Log.Error("overlay networks do not follow this host's address or MTU; retrying", "error", err)
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-u.wake:
		case <-time.After(intervals.Get().Underlay):
		}
	}
}

func (u *Underlay) adopt(ctx context.Context, is way) error {
	done, err := u.Core.Reconfigure(ctx)
	if err != nil {
		return err
	}
	u.way.Store(&is)
	u.Changed()
	networks, sandboxes := u.tunneled()
	// A daemon that stopped halfway would leave two MTUs in one network.
	err = u.Core.RepairSome(context.WithoutCancel(ctx), &core.Repair{}, networks, sandboxes)
	done()
	return errors.Join(err, u.resizeHandedOver(ctx), u.saveWay(ctx, is))
}

func (u *Underlay) saveWay(ctx context.Context, w way) error {
	value, err := json.Marshal(w)
	if err != nil {
		return err
	}
	return u.disk.Update(ctx, func(tx cnm.Tx) error { return tx.Put(keyUnderlay, value) })
}

// tunneled returns the networks that lead to other hosts, and the containers there.
func (u *Underlay) tunneled() (networks []*cnm.Network, sandboxes []*cnm.Sandbox) {
	v := u.Core.View()
	there := make(map[string]bool)
	for _, n := range v.Networks() {
		if n.TunnelID == 0 {
			continue
		}
		networks = append(networks, n)
		for _, ep := range v.EndpointsOf(n.ID) {
			if sb := v.Sandbox(ep.SandboxID); sb != nil && sb.NamespacePath() != "" && !there[sb.ID] {
				there[sb.ID], sandboxes = true, append(sandboxes, sb)
			}
		}
	}
	return networks, sandboxes
}

// resizeHandedOver gives the MTU of their networks to the interfaces that Docker has moved into containers. No repair looks at
// these, and the bridge drops longer frames without an ICMP error.
func (u *Underlay) resizeHandedOver(ctx context.Context) error {
	_, sandboxes := u.tunneled()
	var errs []error
	for _, sb := range sandboxes {
		if sb.Namespace.Entered() {
			continue
		}
		if err := u.resize(ctx, sb); !core.IsNoNamespace(err) { // the container has just stopped
			errs = append(errs, cnm.Wrap("set the MTU of container "+sb.Called(), err))
		}
	}
	return errors.Join(errs...)
}

func (u *Underlay) resize(ctx context.Context, sb *cnm.Sandbox) error {
	v, namespace := u.Core.View(), sb.NamespacePath()
	whole := core.Whole(v, sb.ID)
	if whole == nil {
		return nil
	}
	wanted, err := u.Core.Parts(v, whole)
	if err != nil {
		return err
	}
	found, err := u.Host.Observe(ctx, namespace)
	if err != nil {
		return err
	}
	var changes netstate.Changes
	for _, want := range linksOf(wanted) {
		for _, link := range linksOf(found) {
			tunneled := slices.ContainsFunc(v.Members(sb.ID), func(ep *cnm.Endpoint) bool {
				n := v.Network(ep.NetworkID)
				return ep.MAC == link.MAC && n != nil && n.TunnelID != 0
			})
			if want.Handover && link.MAC == want.MAC && link.MTU != want.MTU && tunneled {
				resized := netstate.Link{Name: link.Name, Kind: netstate.Existing, MTU: want.MTU}
				changes = append(changes, netstate.Change{Verb: netstate.Update, Owner: sb.Owner(), Namespace: namespace, Object: resized})
			}
		}
	}
	return u.Host.Apply(ctx, changes)
}

func linksOf(parts []netstate.Part) (out []netstate.Link) {
	for _, p := range parts {
		out = append(out, p.Links...)
	}
	return out
}

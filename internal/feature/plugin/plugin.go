// Package plugin is the feature that calls network plugins when their networks and endpoints change, and records their
// replies. A plugin may be unreachable when its network or endpoint is deleted, so calls that release resources are
// stored in the outbox and retried until they are delivered.
package plugin

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"log/slog"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/core/outbox"
	"github.com/docker/libnetwork/internal/drivers/remote"
	"github.com/docker/libnetwork/internal/feature/attach"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/plugin"
	"github.com/docker/libnetwork/internal/registry/providers"
	"github.com/docker/libnetwork/internal/util/undo"
)

// Options holds the feature's dependencies.
type Options struct {
	Core    *core.Core
	Drivers *providers.Set
	Attach  *attach.Feature
	Outbox  *outbox.Outbox
	Log     *slog.Logger
}

// Feature calls network plugins when their networks and endpoints change. It implements [cnm.Feature].
type Feature struct{ Options }

// New returns the feature.
func New(options Options) *Feature { return &Feature{options} }

// Reserve calls the plugin when one of its networks is created or deleted, and when one of its endpoints is created,
// joins a sandbox or leaves a sandbox. It records the plugin's replies.
func (f *Feature) Reserve(ctx context.Context, u *undo.Stack, v *cnm.View, c *cnm.Change) error {
	if c.Repair {
		return nil
	}
	after := v.With(c)
	for _, p := range c.Endpoints {
		n := cmp.Or(after.Network(cmp.Or(p.Is, p.Was).NetworkID), v.Network(cmp.Or(p.Is, p.Was).NetworkID))
		d := f.Drivers.PluginDriver(n.Driver)
		if d == nil {
			continue
		}
		if cnm.Leaves(p) {
			f.leave(ctx, u, v, c, d, n, p)
		} else if p.Is == nil {
			c.Messages = append(c.Messages, cnm.Pair[cnm.Message]{Is: ended(n, p.Was, false)})
		}
		if p.Is == nil {
			continue
		}
		if err := f.endpoint(ctx, u, after, c, d, n, p); err != nil {
			return err
		}
	}
	for _, p := range c.Networks {
		if d := f.Drivers.PluginDriver(cmp.Or(p.Is, p.Was).Driver); d == nil || (p.Was != nil && p.Is != nil) {
			continue
		} else if err := f.network(ctx, u, c, d, p); err != nil {
			return err
		}
	}
	return nil
}

func ended(n *cnm.Network, ep *cnm.Endpoint, left bool) *cnm.Message {
	return &cnm.Message{Driver: n.Driver, Network: n, Endpoint: ep, Ended: true, Left: left}
}

func (f *Feature) network(ctx context.Context, u *undo.Stack, c *cnm.Change, d *remote.Driver, p cnm.Pair[cnm.Network]) error {
	if p.Is == nil {
		return f.deleteNetwork(ctx, u, c, d, p.Was)
	}
	if err := f.sendDeletions(ctx, p.Is.Driver); err != nil {
		return err
	}
	sent := *p.Is
	return f.Outbox.Make(ctx, u, c, outbox.Call{
		Do:   func(ctx context.Context) error { return d.CreateNetwork(ctx, p.Is) },
		Undo: func(ctx context.Context) error { return d.DeleteNetwork(ctx, &sent) },
		Open: plugin.MayHaveHappened, Back: &cnm.Message{Driver: sent.Driver, Network: &sent, Ended: true},
	})
}

// sendDeletions delivers the deletions that a plugin has missed, before it is asked to create something. Until then, the
// plugin still holds the addresses and links of the deleted networks and endpoints.
func (f *Feature) sendDeletions(ctx context.Context, driver string) error {
	err := f.Outbox.Flush(ctx, func(m *cnm.Message) bool {
		// For an endpoint that exists, Deliver takes a lock that the caller may hold.
		return m.Driver == driver && m.Ended && (m.Endpoint == nil || f.Core.View().Endpoint(m.Endpoint.ID) == nil)
	})

	return plugin.IfUnreachable(err)
}

// deleteNetwork asks the plugin to delete a network; the plugin may refuse. If a stored outbox message shows that an
// earlier attempt was interrupted, by a lost reply or a crash, the plugin may have deleted the network already. Its
// refusal is then not an error.
func (f *Feature) deleteNetwork(ctx context.Context, u *undo.Stack, c *cnm.Change, d *remote.Driver, n *cnm.Network) error {
	m := &cnm.Message{Driver: n.Driver, Network: n, Ended: true}
	before := f.Outbox.Recorded(m)
	if err := f.Outbox.Record(ctx, m); err != nil {
		return err
	}
	err := d.DeleteNetwork(ctx, n)
	switch {
	case err == nil:
	case refused(err) && before:
		f.Log.Warn("a plugin refused to release what it may have released already; not retrying", "network", n.Name, "driver", n.Driver, "error", err)
	case plugin.MayHaveHappened(err):
		f.Outbox.Keep(m)
		return err
	default:
		f.Outbox.Drop(ctx, m)
		return err
	}
	c.Messages = append(c.Messages, cnm.Pair[cnm.Message]{Was: m})
	u.Push("create network in the driver", func(ctx context.Context) error {
		err := d.CreateNetwork(ctx, n)
		f.Outbox.Drop(ctx, m)
		return err
	})
	return nil
}

// refused reports whether err is the plugin's own error reply, which a retry would not change.
func refused(err error) bool {
	var answered *plugin.Error
	return errors.As(err, &answered) || errors.Is(err, plugin.NotImplemented)
}

// endpoint calls the plugin's CreateEndpoint method if the endpoint is new, and its Join method if the endpoint joins a
// sandbox.
func (f *Feature) endpoint(ctx context.Context, u *undo.Stack, v *cnm.View, c *cnm.Change, d *remote.Driver, n *cnm.Network, p cnm.Pair[cnm.Endpoint]) error {
	if p.Was == nil || cnm.Joins(p) {
		if err := f.sendDeletions(ctx, n.Driver); err != nil {
			return err
		}
	}
	sent := *p.Is
	call := func(back *cnm.Message, do func(context.Context) error) error {
		return f.Outbox.Make(ctx, u, c, outbox.Call{
			Do: do, Undo: func(ctx context.Context) error { return f.endEndpoint(ctx, d, back, back.Ended) },
			Open: plugin.MayHaveHappened, Back: back,
		})
	}
	if p.Was == nil {
		if err := call(ended(n, &sent, false), func(ctx context.Context) error { return d.CreateEndpoint(ctx, n, p.Is) }); err != nil {
			return err
		}
	}
	if !cnm.Joins(p) {
		return nil
	}
	left := &cnm.Message{Driver: n.Driver, Network: n, Endpoint: &sent, Left: true}
	return call(left, func(ctx context.Context) error {
		joined := *p.Is
		if err := d.Join(ctx, n, &joined, v.Sandbox(p.Is.SandboxID)); err != nil {
			return err
		}
		if err := remote.CheckLinks(joined.Answer, f.otherParts(p.Is.ID)); err != nil {
			if back := d.Leave(context.WithoutCancel(ctx), n, &sent); back != nil {
				return plugin.Uncertain(errors.Join(err, back))
			}
			return err
		}
		*p.Is = joined
		return nil
	})
}

// leave tells the plugin that an endpoint leaves its sandbox.
func (f *Feature) leave(ctx context.Context, u *undo.Stack, v *cnm.View, c *cnm.Change, d *remote.Driver, n *cnm.Network, p cnm.Pair[cnm.Endpoint]) {
	sb := v.Sandbox(p.Was.SandboxID)
	if gives := core.Publishing(v, v.Members(sb.ID)); gives != nil && gives.ID == p.Was.ID {
		f.revoke(ctx, u, d, n, p.Was, sb)
	}
	err := d.Leave(ctx, n, p.Was)
	away := err != nil && !refused(err)
	switch {
	case away:
		f.Log.Warn("a plugin cannot be reached; retrying", "endpoint", p.Was.Name, "driver", n.Driver, "error", err)
	case err != nil:
		f.Log.Error("a plugin refused to release an endpoint; not retrying", "endpoint", p.Was.Name, "driver", n.Driver, "error", err)
	default:
		joined := *p.Was
		u.Push("join in the driver", func(ctx context.Context) error { return d.Join(ctx, n, &joined, sb) })
	}
	if p.Is == nil {
		c.Messages = append(c.Messages, cnm.Pair[cnm.Message]{Is: ended(n, core.Detached(p.Was), away)})
	} else if away {
		c.Messages = append(c.Messages, cnm.Pair[cnm.Message]{Is: &cnm.Message{Driver: n.Driver, Network: n, Endpoint: p.Is, Left: true}})
	}
}

func (f *Feature) revoke(ctx context.Context, u *undo.Stack, d *remote.Driver, n *cnm.Network, ep *cnm.Endpoint, sb *cnm.Sandbox) {
	if err := d.RevokeExternalConnectivity(ctx, n, ep); err != nil {
		f.Log.Warn("revoke external connectivity", "endpoint", ep.Name, "driver", n.Driver, "error", err)
	}
	u.Push("program external connectivity", func(ctx context.Context) error {
		return d.ProgramExternalConnectivity(ctx, n, ep, sb)
	})
}

// Parts returns nothing: plugins' replies are recorded, and the remote driver derives the kernel state from them.
func (*Feature) Parts(*cnm.View, *cnm.Change) ([]netstate.Part, error) { return nil, nil }

// Follow notifies plugins of deleted endpoints. That happens only after the commit, when the endpoints' links are back
// on the host, where plugins look for them.
func (f *Feature) Follow(ctx context.Context, _ *cnm.View, c *cnm.Change) {
	for _, p := range c.Messages {
		switch {
		case p.Is == nil || p.Is.Driver == "":
		case p.Is.Ended:
			f.Outbox.Send(ctx, p.Is)
		default: // the plugin has just failed to answer, so queue the message for a later retry
			f.Outbox.Load([]*cnm.Message{p.Is})
		}
	}
}

// Deliver tells a plugin to release the network or endpoint named in an outbox message. It makes no call if the records
// show that the network or endpoint is in use again.
func (f *Feature) Deliver(ctx context.Context, m *cnm.Message) error {
	d := f.Drivers.PluginDriver(m.Driver)
	if d == nil {
		return nil // no plugin to call: a built-in driver now has the plugin's name
	}
	if m.Endpoint == nil {
		if f.Core.View().Network(m.Network.ID) != nil {
			return outbox.ErrKeep
		}
		return d.DeleteNetwork(ctx, m.Network)
	}
	if f.Core.View().Endpoint(m.Endpoint.ID) == nil {
		return f.endEndpoint(ctx, d, m, m.Ended)
	}
	// Lock the endpoint, so that it cannot join a sandbox during the plugin call.
	return f.Core.WithEndpoint(ctx, m.Endpoint, func() error {
		ep := f.Core.View().Endpoint(m.Endpoint.ID)
		if ep != nil && ep.SandboxID != "" {
			return nil
		}
		return f.endEndpoint(ctx, d, m, m.Ended && ep == nil)
	})
}

func (f *Feature) endEndpoint(ctx context.Context, d *remote.Driver, m *cnm.Message, ended bool) error {
	if m.Left {
		if err := d.Leave(ctx, m.Network, m.Endpoint); err != nil && !refused(err) {
			return err
		}
	}
	if !ended {
		return nil
	}
	return d.DeleteEndpoint(ctx, m.Network, m.Endpoint)
}

// Connectivity is the feature that tells plugins which endpoint provides a sandbox's default route. That endpoint also
// publishes the sandbox's ports. Connectivity runs after all the features that can move the default route.
type Connectivity struct{ *Feature }

// Reserve handles a sandbox whose default route moves to another endpoint, or whose published ports change. It calls
// the plugin method RevokeExternalConnectivity for the old endpoint, and ProgramExternalConnectivity for the new one.
func (f Connectivity) Reserve(ctx context.Context, u *undo.Stack, v *cnm.View, c *cnm.Change) error {
	if c.Repair {
		return nil
	}
	after := v.With(c)
	for _, id := range c.SandboxIDs() {
		sb, was := after.Sandbox(id), v.Sandbox(id)
		if sb == nil {
			continue
		}
		from, to := core.Publishing(v, v.Members(id)), core.Publishing(after, after.Members(id))
		anew := was != nil && !samePorts(was, sb)
		if from != nil && to != nil && from.ID == to.ID && !anew {
			continue
		}
		if from != nil {
			// Revoke external connectivity only if the endpoint stays in the sandbox. If the endpoint leaves, its
			// connectivity has already been revoked.
			n, still := v.Network(from.NetworkID), after.Endpoint(from.ID)
			if d := f.Drivers.PluginDriver(n.Driver); d != nil && still != nil && still.SandboxID == id {
				f.revoke(ctx, u, d, n, from, was)
			}
		}
		if to == nil {
			continue
		}
		n := after.Network(to.NetworkID)
		d := f.Drivers.PluginDriver(n.Driver)
		if d == nil {
			continue
		}
		if err := d.ProgramExternalConnectivity(ctx, n, to, sb); err != nil {
			return err
		}
		u.Push("revoke external connectivity", func(ctx context.Context) error { return d.RevokeExternalConnectivity(ctx, n, to) })
	}
	return nil
}

func samePorts(a, b *cnm.Sandbox) bool {
	if len(a.PortBindings) != len(b.PortBindings) {
		return false
	}
	for i := range a.PortBindings {
		if a.PortBindings[i] != b.PortBindings[i] {
			return false
		}
	}
	return true
}

// Follow does nothing. It overrides the method of the embedded Feature, so that plugins are not notified twice.
func (Connectivity) Follow(context.Context, *cnm.View, *cnm.Change) {}

// otherParts returns the desired kernel state of all networks and sandboxes, except for the endpoint with the given ID.
func (f *Feature) otherParts(but string) iter.Seq[netstate.Part] {
	return func(yield func(netstate.Part) bool) {
		v := f.Core.View()
		parts, err := f.Attach.Parts(v, core.All(v))
		if err != nil {
			f.Log.Error("look for links in use", "error", err)
		}
		for _, p := range parts {
			if p.Owner != "endpoint/"+but && !yield(p) {
				return
			}
		}
	}
}

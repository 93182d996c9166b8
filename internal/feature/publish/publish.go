// Package publish is the feature that publishes container ports on the host. An endpoint's ports are published while it
// is in a sandbox whose container has not exited. The ports of a sandbox and of its overlay endpoints are published through
// the endpoint that provides its default route.
package publish

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/portmap"
	"github.com/docker/libnetwork/internal/registry/providers"
	"github.com/docker/libnetwork/internal/util/undo"
)

// Feature reserves host ports and forwards them to containers. It implements [cnm.Feature].
type Feature struct {
	ports   *portmap.Mapper
	drivers *providers.Set
	view    *cnm.View
	log     *slog.Logger
	// assume is true if host ports are assumed to stay free between operations, instead of being held with sockets.
	assume bool

	mu sync.Mutex // guards held
	// held maps the owner tag of each endpoint or sandbox, such as "endpoint/ID", to its host port reservations. There
	// is normally one. There are several if the ports had to be reserved one by one after a restart, because another
	// program had bound some of them.
	held map[string][]*portmap.Reservation
}

// New returns the feature. If the assume parameter is true, host ports are assumed to stay free instead of being held
// with sockets. Set it in a process that exits after one operation.
func New(view *cnm.View, ports *portmap.Mapper, drivers *providers.Set, assume bool, log *slog.Logger) *Feature {
	return &Feature{ports: ports, drivers: drivers, view: view, assume: assume, log: log, held: make(map[string][]*portmap.Reservation)}
}

// Reserve binds the host ports that the affected sandboxes publish, and records the chosen ports in their endpoints.
// During a repair it binds the recorded ports again.
func (f *Feature) Reserve(ctx context.Context, u *undo.Stack, v *cnm.View, c *cnm.Change) error {
	if !c.Repair {
		f.releaseEarly(u, v, c)
	}
	for _, id := range c.SandboxIDs() {
		if c.Repair {
			if err := f.restore(ctx, v.With(c), id); err != nil && (c.Found != nil || f.assume) {
				f.log.Error("cannot restore published ports; retrying at the next repair", "error", err)
			}
			if c.Found != nil {
				c.BeforePublish(func(context.Context) error { f.serveAgain(v.With(c), id); return nil })
			}
			continue
		}
		if err := f.reserve(ctx, u, v, c, id); err != nil {
			return c.About(id, err)
		}
	}
	return nil
}

// releaseEarly frees the host ports that a change stops publishing, without waiting for the commit. It does so only if
// the change also publishes endpoint ports, because those may need the same host ports. The firewall keeps forwarding to
// the old containers until it switches to the new ones.
func (f *Feature) releaseEarly(u *undo.Stack, v *cnm.View, c *cnm.Change) {
	after, takes := v.With(c), false
	leaves := make(map[string]string) // sandbox IDs by owner tag
	for _, p := range c.Endpoints {
		edited := p.Was != nil && p.Is != nil && p.Was.SandboxID != "" && !slices.Equal(p.Was.PortBindings, p.Is.PortBindings)
		hasPorts := p.Is != nil && len(p.Is.PortBindings) > 0
		takes = takes || (hasPorts && (edited || cnm.Joins(p)))
		if edited || cnm.Leaves(p) {
			leaves[p.Was.Owner()] = p.Was.SandboxID
		}
	}
	for _, id := range c.SandboxIDs() {
		takes = noteOverlayChange(v, after, id, leaves) || takes || len(overlayPorts(after, id)) > 0
	}
	for owner, sandboxID := range leaves {
		if !takes || len(f.holds(owner)) == 0 {
			continue
		}
		u.Push("reserve the ports again", func(ctx context.Context) error {
			err := f.restore(ctx, v, sandboxID)
			f.serveAgain(v, sandboxID)
			return err
		})
		f.hold(owner, nil)
	}
}

// reserve reserves the host ports that a sandbox needs after a change. Its previous ports stay held until the change is
// committed.
func (f *Feature) reserve(ctx context.Context, u *undo.Stack, v *cnm.View, c *cnm.Change, id string) error {
	after := v.With(c)
	sb, was := after.Sandbox(id), v.Sandbox(id)
	if sb == nil {
		return nil
	}
	shared := sandboxPorts(after, id)
	var overlays []*cnm.Endpoint
	for _, ep := range after.Members(id) {
		before := v.Endpoint(ep.ID)
		stays := before != nil && before.SandboxID == id
		if onOverlay(after, ep) {
			if !stays || !slices.Equal(before.PortBindings, ep.PortBindings) {
				overlays = append(overlays, ep)
			}
			continue
		}
		// Omit the ports that the sandbox itself publishes. Docker requests a container's ports twice: for the sandbox,
		// and for its first endpoint.
		asked := without(ep.PortBindings, shared)
		if sb.Runtime.Exited {
			asked = nil
		}
		if (stays && !portsChanged(v, after, before, ep)) || (!stays && len(asked) == 0) {
			continue
		}
		if stays {
			draft := c.EditEndpoint(ep)
			draft.Published = slices.DeleteFunc(slices.Clone(draft.Published), func(b cnm.PortBinding) bool { return !b.Sandbox })
			asked = withPorts(asked, before.Published, false)
		}
		holder := portmap.Holder{ID: ep.Owner(), Name: fmt.Sprintf("endpoint %q of container %q", ep.Name, sb.ContainerID)}
		reserved, err := f.take(ctx, u, c, holder, after, ep, asked)
		if err != nil {
			return err
		}
		draft := c.EditEndpoint(ep)
		draft.Published = slices.Concat(draft.Published, reserved)
	}
	if was != nil && was.Namespace.Kind == cnm.Awaited && sb.Namespace.Entered() {
		c.BeforePublish(func(context.Context) error { return f.serve(after, sb) })
	}
	if err := f.move(ctx, u, v, c, sb); err != nil {
		return err
	}
	return checkOverlays(v.With(c), overlays)
}

// move republishes the ports that a sandbox publishes through its default-route endpoint. It acts if the requested
// ports have changed, or if a different endpoint now has the default route. Ports that were already published keep
// their host ports.
func (f *Feature) move(ctx context.Context, u *undo.Stack, v *cnm.View, c *cnm.Change, sb *cnm.Sandbox) error {
	after := v.With(c)
	from, to := core.Publishing(v, v.Members(sb.ID)), core.Publishing(after, after.Members(sb.ID))
	asked := sandboxPorts(after, sb.ID)
	sameEndpoint := from != nil && to != nil && from.ID == to.ID
	stays := sameEndpoint || (from == nil && to == nil)
	if changed := v.Sandbox(sb.ID) != nil && !slices.Equal(sandboxPorts(v, sb.ID), asked); !changed && (stays || len(asked) == 0) {
		return nil
	}
	if from != nil {
		asked = withPorts(asked, from.Published, true)
		if left := after.Endpoint(from.ID); left != nil && left.SandboxID == sb.ID {
			draft := c.EditEndpoint(left)
			draft.Published = slices.DeleteFunc(slices.Clone(draft.Published), func(b cnm.PortBinding) bool { return b.Sandbox })
		}
	}
	if to == nil || len(asked) == 0 || f.stranded(after, from, to, asked) {
		c.AfterPublish(func() { f.hold(sb.Owner(), nil) })
		return nil
	}
	holder := portmap.Holder{ID: sb.Owner(), Name: fmt.Sprintf("container %q", sb.ContainerID)}
	reserved, err := f.take(ctx, u, c, holder, after, to, asked)
	if err != nil {
		return err
	}
	reserved = slices.Clone(reserved)
	for i := range reserved {
		reserved[i].Sandbox = true
	}
	draft := c.EditEndpoint(v.With(c).Endpoint(to.ID))
	draft.Published = slices.Concat(draft.Published, reserved)
	return nil
}

// stranded reports whether a sandbox leaves the endpoint that published its ports, and its default route falls to a
// network that cannot publish any of them, such as a macvlan. Leaving must not fail for that: the ports wait for another
// network, as they do in a sandbox without a default route.
func (f *Feature) stranded(after *cnm.View, from, to *cnm.Endpoint, asked []cnm.PortBinding) bool {
	if from == nil || slices.ContainsFunc(after.Members(to.SandboxID), func(ep *cnm.Endpoint) bool { return ep.ID == from.ID }) {
		return false
	}
	n := after.Network(to.NetworkID)
	return !slices.ContainsFunc(asked, func(binding cnm.PortBinding) bool {
		_, err := f.drivers.Driver(n.Driver).PortBindings(n, to, binding)
		return err == nil
	})
}

// take reserves host ports for an endpoint's requested bindings, and returns the reserved bindings. It returns none if
// the driver does not publish ports.
func (f *Feature) take(ctx context.Context, u *undo.Stack, c *cnm.Change, holder portmap.Holder, v *cnm.View, ep *cnm.Endpoint, asked []cnm.PortBinding) ([]cnm.PortBinding, error) {
	n := v.Network(ep.NetworkID)
	groups := make([][]cnm.PortBinding, 0, len(asked))
	for _, binding := range asked {
		group, err := f.drivers.Driver(n.Driver).PortBindings(n, ep, binding)
		if err == nil && binding.Held {
			group, err = f.leaveToRuntime(ctx, c, n, ep, binding, group)
		}
		if err != nil {
			return nil, err
		}
		if len(group) > 0 {
			groups = append(groups, group)
		}
	}
	if len(groups) == 0 {
		c.AfterPublish(func() { f.hold(holder.ID, nil) })
		return nil, nil
	}
	reservation, err := f.ports.Reserve(ctx, holder, groups)
	if err != nil {
		return nil, err
	}
	reservation.Check = f.clientCheck(v, holder, ep)
	u.Push("release ports", func(context.Context) error { reservation.Release(); return nil })
	if v.Sandbox(ep.SandboxID).Namespace.Kind != cnm.Awaited {
		c.BeforePublish(func(context.Context) error { return reservation.Serve() })
	}
	c.AfterPublish(func() { f.hold(holder.ID, reservation) })
	return reservation.Bindings(), nil
}

// hold replaces all port reservations of an endpoint or sandbox with the given reservation, which may be nil. The old
// reservations are released. The owner parameter is a tag such as "endpoint/ID".
func (f *Feature) hold(owner string, reservation *portmap.Reservation) {
	f.mu.Lock()
	before := f.held[owner]
	if reservation == nil {
		delete(f.held, owner)
	} else {
		f.held[owner] = []*portmap.Reservation{reservation}
	}
	f.mu.Unlock()
	for _, r := range before {
		r.Release()
	}
}

func (f *Feature) holds(owner string) []*portmap.Reservation {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clone(f.held[owner])
}

// serve starts the userland proxies for the published ports of a sandbox and of its endpoints.
func (f *Feature) serve(v *cnm.View, sb *cnm.Sandbox) error {
	owners := []string{sb.Owner()}
	for _, ep := range v.Members(sb.ID) {
		owners = append(owners, ep.Owner())
	}
	for _, owner := range owners {
		for _, reservation := range f.holds(owner) {
			if err := reservation.Serve(); err != nil {
				return err
			}
		}
	}
	return nil
}

// withPorts returns the requested bindings with the previously reserved host ports filled in. If the sandbox parameter
// is true, it uses the reservations made for the whole sandbox, and otherwise those made for the endpoint.
func withPorts(asked, reserved []cnm.PortBinding, sandbox bool) []cnm.PortBinding {
	out := slices.Clone(asked)
	used := make(map[uint16]bool)
	for i := range out {
		for _, g := range reserved {
			same := g.Sandbox == sandbox && g.Protocol == out[i].Protocol && g.Port == out[i].Port && g.PortEnd == out[i].PortEnd
			chosen := out[i].HostPort == 0 || (out[i].HostPort <= g.HostPort && g.HostPort <= out[i].HostPortEnd)
			if same && chosen && g.HostPort != 0 && !used[g.HostPort] {
				used[g.HostPort] = true
				out[i].HostPort, out[i].HostPortEnd = g.HostPort, 0
				break
			}
		}
	}
	return out
}

// restore reserves the recorded published ports of a sandbox that are not held yet. A port that another program has
// bound meanwhile stays published, because DNAT takes precedence over any socket.
func (f *Feature) restore(ctx context.Context, v *cnm.View, sandboxID string) error {
	sb := v.Sandbox(sandboxID)
	if sb == nil {
		return nil
	}
	var errs []error
	for _, ep := range v.Members(sandboxID) {
		of := map[portmap.Holder][][]cnm.PortBinding{}
		for _, b := range ep.Published {
			holder := portmap.Holder{ID: ep.Owner(), Name: fmt.Sprintf("endpoint %q of container %q", ep.Name, sb.ContainerID)}
			if b.Sandbox {
				holder = portmap.Holder{ID: sb.Owner(), Name: fmt.Sprintf("container %q", sb.ContainerID)}
			}
			has := func(r *portmap.Reservation) bool {
				return slices.ContainsFunc(r.Bindings(), func(held cnm.PortBinding) bool {
					held.Sandbox = b.Sandbox // ignore this field: reservations do not record who requested the port
					held.IP = b.IP           // ignore this field: DHCP may have changed the container's address since the reservation
					return held == b
				})
			}
			if !slices.ContainsFunc(f.holds(holder.ID), has) {
				of[holder] = append(of[holder], []cnm.PortBinding{b})
			}
		}
		for holder, groups := range of {
			check := f.clientCheck(v, holder, ep)
			if f.reserveAgain(ctx, holder, check, groups) == nil {
				continue
			}
			// Another program has bound one of the ports. Reserve the ports one by one, so that the free ones are still
			// reserved.
			for _, group := range groups {
				errs = append(errs, cnm.Wrap(holder.Name, f.reserveAgain(ctx, holder, check, [][]cnm.PortBinding{group})))
			}
		}
	}
	return errors.Join(errs...)
}

func (f *Feature) reserveAgain(ctx context.Context, holder portmap.Holder, check portmap.ClientCheck, groups [][]cnm.PortBinding) error {
	reserve := f.ports.Reserve
	if f.assume {
		reserve = f.ports.Assume
	}
	reservation, err := reserve(ctx, holder, groups)
	if err != nil {
		return err
	}
	reservation.Check = check
	f.mu.Lock()
	defer f.mu.Unlock()
	f.held[holder.ID] = append(f.held[holder.ID], reservation)
	return nil
}

// serveAgain starts a sandbox's userland proxies that are not running yet.
func (f *Feature) serveAgain(v *cnm.View, sandboxID string) {
	sb := v.Sandbox(sandboxID)
	if f.assume || sb == nil || sb.Namespace.Kind == cnm.Awaited {
		return
	}
	if err := f.serve(v, sb); err != nil {
		f.log.Error("restore published ports", "container", sb.ContainerID, "error", err)
	}
}

// Parts returns the firewall rules for the published ports of the affected sandboxes.
func (f *Feature) Parts(v *cnm.View, c *cnm.Change) ([]netstate.Part, error) {
	var out []netstate.Part
	for _, id := range c.SandboxIDs() {
		sb := v.Sandbox(id)
		if sb == nil || sb.Namespace.Kind == cnm.Awaited {
			continue
		}
		for _, ep := range v.Members(id) {
			n := v.Network(ep.NetworkID)
			if len(ep.Published) == 0 || n == nil {
				continue
			}
			intents, err := f.drivers.Driver(n.Driver).Publications(n, ep)
			if err != nil {
				return nil, err
			}
			if len(intents) > 0 {
				out = append(out, netstate.Part{Owner: ep.Owner(), Intents: intents})
			}
		}
	}
	return out, nil
}

// Follow releases the host ports of endpoints that left their sandbox, and of deleted sandboxes.
func (f *Feature) Follow(_ context.Context, _ *cnm.View, c *cnm.Change) {
	for _, p := range c.Endpoints {
		if cnm.Leaves(p) {
			f.hold(p.Was.Owner(), nil)
		}
	}
	for _, p := range c.Sandboxes {
		if p.Is == nil {
			f.hold(p.Was.Owner(), nil)
		}
	}
}

// Stop stops the proxies and releases the ports. The firewall rules stay in place.
func (f *Feature) Stop() {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, held := range f.held {
		for _, reservation := range held {
			reservation.Release()
		}
	}
	clear(f.held)
}

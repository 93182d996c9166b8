package runtimes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel"
	"github.com/docker/libnetwork/internal/kernel/netns"
	"github.com/docker/libnetwork/internal/util/backoff"
)

// Docker's API reports a container's host ports only when it runs, and at a boot only when all containers do. Policies need
// them before that, so they are first read from Docker's network store.

// CoverPorts applies policies to the ports that Docker has bound so far for a container. The plugin calls it while Docker
// waits, and at a join passes the ports that the container requests. It returns an error if those would be unprotected. It uses
// o.Engine, o.Containers and o.Log.
func CoverPorts(ctx context.Context, o Options, sandboxID string, requested []cnm.PortBinding) error {
	err := o.coverPorts(ctx, sandboxID)
	if err == nil || errors.Is(err, cnm.NotFound) {
		return nil
	}
	o.Log.Warn("cannot apply policies to the host ports that Docker has bound", "sandbox", sandboxID, "error", err)
	sb := o.Engine.View().Sandbox(sandboxID)
	if sb == nil || len(requested) == 0 || len(sb.Runtime.Published) > 0 {
		return nil
	}
	for _, b := range requested {
		if !cnm.HasFixedHostPort(b) {
			return cnm.E("", cnm.Forbidden, fmt.Errorf("policies cannot cover the host port that Docker chooses for port %d: %w; "+
				"publish it on a fixed host port, or let the daemon read Docker's data root", b.Port, err))
		}
	}
	return o.coverRequested(ctx, sb, requested)
}

// coverRequested applies policies to fixed host ports that Docker has yet to bind. It takes none from a running container,
// since Docker cannot either.
func (o Options) coverRequested(ctx context.Context, sb *cnm.Sandbox, requested []cnm.PortBinding) error {
	var ports []cnm.PortBinding
	for _, b := range requested {
		if b.HostIP == netip.IPv4Unspecified() { // Docker may bind IPv6 too
			b.HostIP = netip.Addr{}
		}
		ports = append(ports, cnm.PortBinding{Protocol: b.Protocol, Port: b.Port, HostIP: b.HostIP, HostPort: b.HostPort})
	}
	ports = inRanges(ports)
	for _, other := range o.Engine.View().Sandboxes() {
		if taken := overlapping(other.Runtime.Published); slices.ContainsFunc(ports, taken) && !vanished(other) {
			ports = slices.DeleteFunc(ports, taken)
		}
	}
	if err := o.takePorts(ctx, sb, ports); err != nil {
		return err
	}
	return o.Engine.Inside().EditContainer(ctx, sb, func(sb *cnm.Sandbox, _ []*cnm.Endpoint) { sb.Runtime.Published = ports })
}

// followPorts covers a starting container's ports until it has a namespace. Before version 28, Docker connects all networks
// first, and may move the ports to one of its own without another call of the plugin.
func (f *follower) followPorts(ctx context.Context, sb *cnm.Sandbox) {
	for began := time.Now(); ctx.Err() == nil; _ = backoff.Sleep(ctx, gatewayPoll+time.Since(began)/50) {
		last := hasNamespace(sb)
		_ = f.coverPorts(context.WithoutCancel(ctx), sb.ID) // CoverPorts logs an error that lasts
		if last {
			return
		}
	}
}

// needsEarlyPorts reports whether a policy may select a container that Docker has reported, or will. sb may be nil.
func needsEarlyPorts(v *cnm.View, sb *cnm.Sandbox) bool {
	if sb == nil {
		return false
	}
	members := v.Members(sb.ID)
	pending := func(ep *cnm.Endpoint) bool { return ep.Labels[cnm.LabelRuntimeLabels] == cnm.LabelsPending }
	return (sb.Runtime.ID != "" || slices.ContainsFunc(members, pending)) && len(cnm.RulesOf(v, members...)) > 0
}

func (o Options) coverPorts(ctx context.Context, id string) error {
	release, err := o.Containers.covering.Acquire(ctx, id)
	if err != nil {
		return err
	}
	defer release()
	v := o.Engine.View()
	sb := v.Sandbox(id)
	if !needsEarlyPorts(v, sb) {
		return nil
	}
	bound, err := o.boundPorts(sb)
	if err != nil || len(bound.ports) == 0 {
		return err
	}
	if sb.Runtime.ID != "" {
		return o.coverRunning(ctx, sb, bound)
	}
	return o.coverStarting(ctx, sb, bound)
}

// coverRunning covers the host ports that Docker has bound because the container's networks have changed. The uplink follows
// with Docker's event.
func (o Options) coverRunning(ctx context.Context, sb *cnm.Sandbox, bound boundPorts) error {
	published, uplink := bound.records()
	if slices.Equal(sb.Runtime.Published, published) {
		return nil
	}
	if err := o.takePorts(ctx, sb, published); err != nil {
		return err
	}
	return o.Engine.Inside().EditContainer(ctx, sb, func(sb *cnm.Sandbox, _ []*cnm.Endpoint) {
		sb.Runtime.Published = published
		if len(sb.Runtime.Uplink.Ports) > 0 { // the container's address may be the same
			sb.Runtime.Uplink.Ports = uplink.Ports
		}
	})
}

func (o Options) coverStarting(ctx context.Context, sb *cnm.Sandbox, bound boundPorts) error {
	published, uplink := bound.records()
	if !slices.ContainsFunc(o.Engine.View().Members(sb.ID), joined) { // as in locate
		uplink = cnm.Uplink{}
	}
	hasUplink := func(sb *cnm.Sandbox) bool {
		was := sb.Runtime.Uplink
		same := slices.Equal(was.Addresses(), uplink.Addresses()) && slices.Equal(was.Ports, uplink.Ports)
		return same || (bound.onGateway && was.Gateway != "") // the bridge port's rules cover all ports
	}
	if hasUplink(sb) && slices.Equal(sb.Runtime.Published, published) {
		return nil
	}
	if err := errors.Join(o.takeUplink(ctx, sb, uplink), o.takePorts(ctx, sb, published)); err != nil {
		return err
	}
	err := o.Engine.Inside().EditContainer(ctx, sb, func(sb *cnm.Sandbox, _ []*cnm.Endpoint) {
		if sb.Runtime.ID != "" {
			return
		}
		sb.Runtime.Published = published
		if !hasUplink(sb) {
			sb.Runtime.Uplink = uplink
		}
	})
	if err != nil {
		return err
	}
	return kernel.AbortHandshakes(ctx, cmp.Or(o.Engine.HostNamespace(), netns.ProcessPath()), bound.ports)
}

func (o Options) boundPorts(sb *cnm.Sandbox) (boundPorts, error) {
	path, scratch := networkStorePath(o.Containers.api.Settings().DataRoot), o.Engine.Inside().Config.ExecRoot
	if err := os.MkdirAll(scratch, 0o755); err != nil {
		return boundPorts{}, err
	}
	bound, err := readBoundPorts(path, scratch, filepath.Base(namespaceOf(sb))) // Docker names a namespace after its sandbox
	if err != nil {
		return boundPorts{}, fmt.Errorf("read %s: %w", path, err)
	}
	return bound, nil
}

// records returns the ports in the form of cnm.Runtime.
func (p boundPorts) records() (published []cnm.PortBinding, uplink cnm.Uplink) {
	for _, b := range p.ports {
		if b.IP.Is4() {
			uplink.IPv4 = b.IP
		} else {
			uplink.IPv6 = b.IP
		}
		b.IP = netip.Addr{}
		published = append(published, b)
	}
	uplink.Host, uplink.Ports = p.bridge, onUplink(published)
	return inRanges(published), uplink
}

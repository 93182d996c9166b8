package engine

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
	overlaydriver "github.com/docker/libnetwork/internal/drivers/overlay"
	"github.com/docker/libnetwork/internal/feature/ingress"
	"github.com/docker/libnetwork/internal/feature/swarm"
	"github.com/docker/libnetwork/internal/kernel/rootless"
	"github.com/docker/libnetwork/internal/netstate"
)

const (
	// keyHandovers is where this host's records have the tunnels by which hosts hand over packets for services.
	keyHandovers = "handovers"
	// handoversVersion is the format of that record.
	handoversVersion = 1
	// defaultServiceMask has bits that few programs use.
	defaultServiceMask = 0xff000000
)

// setIngress makes the features that publish ports of services on all hosts.
func (e opening) setIngress() {
	places := func(networkID string) map[string]*cluster.Place { return e.hosts.Places(networkID) }
	e.swarm = swarm.New(swarm.Options{
		Core: e.core, Plan: e.Plan, Places: places, Container: e.host.Container(), Log: e.log,
		PortsChanged: func(networkID string) { e.ingress.Changed(networkID) },
		Attach: func(ctx context.Context, sb cnm.Sandbox, ep cnm.Endpoint) error {
			_, _, err := e.Inside().Attach(ctx, sb, ep)
			return err
		},
	})
	e.ingress = ingress.New(ingress.Options{
		Core: e.core, Ports: e.ports, Sockets: e.host.Ports(), Log: e.log, Mask: cmp.Or(e.config.ServiceMask, defaultServiceMask),
		Known:     e.naming.Known,
		Reached:   e.reached,
		Places:    places,
		Swarm:     e.swarm.Published,
		Rootless:  rootless.Active(),
		Encrypted: func(n *cnm.Network) bool { return e.Plan(n).Encrypted },
		Others: func() []cluster.Host {
			if e.shared == nil {
				return nil
			}
			return e.shared.TunnelEnds()
		},
		Legacy:    e.legacyHosts,
		Address:   e.Inside().Address,
		Handovers: e.handovers, Connect: e.setHandovers, Apply: e.host.Firewall().Ingress,
		MTU: func() int {
			if e.shared == nil {
				return netstate.DefaultMTU
			}
			return e.underlay().HandoverMTU()
		},
	})
}

// IngressPorts returns the ports that all hosts publish for a service.
func (e Inside) IngressPorts(networkID, service string) []PortBinding {
	return e.ingress.Published(networkID, service)
}

// IngressTrouble returns why ports of services are not published here as they should be; nil if they are.
func (e Inside) IngressTrouble() error { return e.ingress.Trouble() }

// HandsOver reports whether this host hands connections to published services over to other hosts.
func (e Inside) HandsOver() bool {
	return slices.ContainsFunc(e.handovers(), func(h cluster.Handover) bool { return !h.Idle })
}

// PublishedService is what this host does with connections to a port of its own that is published for a service.
type PublishedService = ingress.Answer

// PublishedAt returns what this host does with connections to a port of its own that is published for a service.
func (e Inside) PublishedAt(protocol netstate.Protocol, port uint16, ipv6 bool) (PublishedService, bool) {
	return e.ingress.At(protocol, port, ipv6)
}

// reached returns the addresses by which the host leads packets from outside to a sandbox; the zero Addr for a family that it
// cannot.
func (e *Engine) reached(v *cnm.View, sandboxID string) (four, six netip.Addr) {
	publishes := func(ep *cnm.Endpoint) bool {
		if ep == nil {
			return false
		}
		n := v.Network(ep.NetworkID)
		if n == nil {
			return false
		}
		any := cnm.PortBinding{Protocol: uint8(netstate.TCP), Port: 1, HostPort: 1}
		bindings, err := e.providers.driver(n.Driver).PortBindings(n, ep, any)
		return err == nil && len(bindings) > 0
	}
	by4, by6 := core.Reached(v, sandboxID)
	if publishes(by4) {
		four = by4.IPv4.Addr()
	}
	if publishes(by6) {
		six = by6.IPv6.Addr()
	}
	return four, six
}

// handovers returns the tunnels by which hosts hand over packets for services.
func (e *Engine) handovers() []cluster.Handover {
	if all := e.tunnels.Load(); all != nil {
		return *all
	}
	return nil
}

// openHandovers reads them: connections that lead through them go on while no engine runs.
func (e opening) openHandovers(ctx context.Context) {
	var all []cluster.Handover
	err := e.store.View(ctx, func(tx cnm.Tx) error {
		value, err := tx.Get(keyHandovers)
		if err == nil {
			all, err = cnm.UnmarshalList[cluster.Handover](value, handoversVersion)
		}
		return err
	})
	if err != nil && !errors.Is(err, cnm.NotFound) {
		e.log.Warn("restore: re-creating the tunnels for published service ports", "error", err)
	}
	e.tunnels.Store(&all)
}

// setHandovers makes the tunnels what they are to be. All networks on several hosts have them in common.
func (e *Engine) setHandovers(ctx context.Context, now []cluster.Handover) error {
	defer e.wireGuard.Hold()() // the repair also concerns the links that encrypt
	e.changingTunnels.Lock()
	defer e.changingTunnels.Unlock()
	before := e.underlay()
	value, err := cnm.MarshalList(now, handoversVersion)
	if err == nil {
		err = e.store.Update(ctx, func(tx cnm.Tx) error { return tx.Put(keyHandovers, value) })
	}
	if err != nil {
		return err
	}
	e.tunnels.Store(&now)
	oneEach := make(map[bool]*cnm.Network) // by whether it is encrypted
	for _, n := range e.View().Networks() {
		if n.TunnelID != 0 && !n.Dynamic {
			oneEach[e.Plan(n).Encrypted] = n
		}
	}
	if err := e.core.RepairSome(ctx, &core.Repair{}, slices.Collect(maps.Values(oneEach)), nil); err != nil {
		return err
	}
	return e.dropHandovers(ctx, before)
}

// dropHandovers deletes the tunnels that there were and that no network has any more.
func (e *Engine) dropHandovers(ctx context.Context, before overlaydriver.Config) error {
	var gone []netstate.Part
	for _, h := range before.Handovers {
		if !slices.ContainsFunc(e.handovers(), func(is cluster.Handover) bool { return is.Encrypted == h.Encrypted }) {
			gone = append(gone, before.HandoverPart(h))
		}
	}
	if len(gone) == 0 {
		return nil
	}
	release, err := e.attach.HoldParents(ctx)
	if err != nil {
		return err
	}
	defer release()
	return e.host.Apply(ctx, netstate.Diff(gone, nil))
}

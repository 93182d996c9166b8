package agent

import (
	"context"
	"errors"
	"net/netip"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
)

// This file moves an endpoint that has no container from one host to another. The old host deletes the endpoint and
// sends its record to the new host, which creates the endpoint. If the new host does not confirm the move, the old host
// recreates the endpoint. A message in the old host's persistent retry queue (the outbox) ensures this even after a
// restart.

// moveTimeout is how long the destination host of an endpoint move has to create the endpoint and confirm the move.
const moveTimeout = 20 * time.Second

// BeginMove starts moving an endpoint to another host by deleting it on this host. If the other host does not create
// the endpoint within moveTimeout, this host recreates it.
func (a *Agent) BeginMove(ctx context.Context, ep *cnm.Endpoint) error {
	m := moveMessage(ep)
	m.NotBefore = time.Now().Add(moveTimeout)
	if err := a.options.Outbox.Record(ctx, m); err != nil {
		return err
	}
	if err := a.core.DeleteEndpoint(ctx, ep, false); err != nil {
		a.options.Outbox.Drop(ctx, m)
		return err
	}
	a.options.Outbox.Load([]*cnm.Message{m})
	return nil
}

// EndMove records that the other host has created the endpoint.
func (a *Agent) EndMove(ctx context.Context, endpointID string) {
	a.options.Outbox.Drop(ctx, moveMessage(&cnm.Endpoint{ID: endpointID}))
}

func moveMessage(ep *cnm.Endpoint) *cnm.Message {
	return &cnm.Message{Claim: cnm.ClaimMove, Network: &cnm.Network{ID: ep.NetworkID}, Endpoint: ep}
}

// takeBack recreates an endpoint on this host after its move to another host was not confirmed. It does nothing if the
// endpoint already exists, here or on another host.
func (a *Agent) takeBack(ctx context.Context, m *cnm.Message) error {
	if left := time.Until(m.NotBefore); (left > 0 && left <= moveTimeout) || !a.Table.Synced() || a.Table.Failing() { // a longer wait means the clock was set back
		return cnm.E("", cnm.Conflict, errors.New("the other host may still create the endpoint"))
	}
	was, v := m.Endpoint, a.core.View()
	if v.Network(was.NetworkID) == nil || v.Endpoint(was.ID) != nil || a.RemoteEndpoints(was.NetworkID)[was.ID] != nil {
		return nil
	}
	a.options.Log.Warn("another host requested an endpoint but did not take it over; it stays here", "endpoint", was.Name)
	ep, err := DraftMoved(*was)
	if err != nil {
		return err
	}
	return a.core.CreateEndpoint(ctx, ep)
}

// DraftMoved returns the record from which this host creates an endpoint that moves here from another host. The
// endpoint keeps its ID and its addresses.
func DraftMoved(was cnm.Endpoint) (*cnm.Endpoint, error) {
	if err := cnm.CheckID(was.ID); err != nil {
		return nil, err
	}
	draft := cnm.Endpoint{
		Name: was.Name, NetworkID: was.NetworkID, Labels: was.Labels, MAC: was.MAC, MACFromIP: was.MACFromIP, Options: was.Options,
		IPAMOptions: was.IPAMOptions, Anonymous: was.Anonymous, DisableResolution: was.DisableResolution, Aliases: was.Aliases,
		MyAliases: was.MyAliases, Service: was.Service, DNS: was.DNS, ExposedPorts: was.ExposedPorts, PortBindings: was.PortBindings,
	}
	var linkLocal []netip.Addr
	for _, prefix := range was.LinkLocal {
		linkLocal = append(linkLocal, prefix.Addr())
	}
	draft.SetAddresses(was.IPv4.Addr(), was.IPv6.Addr(), linkLocal)
	ep, err := core.DraftEndpoint(draft)
	if err != nil {
		return nil, err
	}
	ep.ID, ep.Created = was.ID, was.Created
	return ep, nil
}

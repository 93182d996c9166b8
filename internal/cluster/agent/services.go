package agent

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/ipams/shared"
	"github.com/docker/libnetwork/internal/util/undo"
)

// TakeService transfers a service from the host that manages it to this host, so that this host can change it. The
// previous host may be down.
func (a *Agent) TakeService(ctx context.Context, n *cnm.Network, id string) (*cnm.Endpoint, error) {
	if err := a.takeService(ctx, n, id, false); err != nil {
		return nil, err
	}
	ep := a.core.View().Endpoint(id)
	if ep == nil {
		return nil, cnm.E("", cnm.Conflict, errors.New("another host is changing the service; try again"))
	}
	return ep, nil
}

func (a *Agent) takeService(ctx context.Context, n *cnm.Network, id string, removed bool) error {
	if err := a.handOver(ctx, n, id, a.Table.Node, removed); err != nil {
		return err
	}
	return a.adopt(ctx, n.ID, id)
}

func (a *Agent) handOver(ctx context.Context, n *cnm.Network, id, to string, removed bool) error {
	return a.Table.HandOver(ctx, n.ID, id, to, removed, func(tx cnm.Tx, p *cluster.RemoteEndpoint) error {
		for _, address := range p.Addresses {
			// Ignore NotFound: an address from an IPAM plugin has no pool in the cluster store.
			if err := shared.Transfer(tx, cnm.PoolOf(n, address).ID, address, to); err != nil && !errors.Is(err, cnm.NotFound) {
				return err
			}
		}
		return nil
	})
}

// adoptQueued is the queue handler for local.KindAdopt. It takes over a service that another host has transferred to
// this host. The scope parameter identifies the service, as "NETWORK-ID/SERVICE-ID".
func (a *Agent) adoptQueued(ctx context.Context, scope string) error {
	networkID, id, _ := strings.Cut(scope, "/")
	err := a.adopt(ctx, networkID, id)
	if err != nil && a.Table.Failing() {
		return core.ErrPending
	}
	return err
}

// adopt saves the store's record of a service that was transferred to this host, or that this host has lost or has in
// another version. It then publishes the service to the cluster, with this host as its owner.
func (a *Agent) adopt(ctx context.Context, networkID, id string) error {
	a.adopting.Lock()
	defer a.adopting.Unlock()
	n := a.core.View().Network(networkID)
	if n == nil {
		return nil // the network is not known here yet; the next sync with the cluster store tries again
	}
	// This host may have owned the service before another host took it over. Drop any stale local record from that time
	// first.
	if err := a.Table.ForgetTaken(ctx); err != nil {
		return err
	}
	own := a.core.View().Endpoint(id)
	if own != nil && (!own.Balanced || own.NetworkID != networkID) {
		return nil // another host has chosen the ID of a local endpoint
	}
	p, err := a.Table.HandedOver(ctx, networkID, id)
	if p == nil {
		return err
	}
	ep := p.ServiceRecord(n, id)
	if err := a.core.CopyService(ctx, own, ep); err != nil {
		return cnm.Wrap(fmt.Sprintf("service %q", p.Name), err)
	}
	if a.core.View().Endpoint(id) == nil {
		return nil // it has just been deleted
	}
	if own != nil && !p.HandedOver {
		a.options.Log.Warn("this host's record of a service differed from the cluster store's, which is in force", "service", p.Name, "network", n.Name)
	}
	if n.IPAM.Driver == "default" {
		a.claims.Adopt(ep)
	}
	a.Table.BeginChange(networkID, id)
	defer a.Table.EndChange(networkID, id)
	return a.Table.PublishService(ctx, networkID, id)
}

func isDeclared(ep *cnm.Endpoint) bool { return ep != nil && ep.Balanced && !ep.Implied }

func changesService(m *cnm.Message) bool { return m.Claim == cnm.ClaimService && m.Endpoint != nil }

// changeServices adds an outbox message to c for each edit or deletion of a declared service. Until the message is delivered, the cluster
// store's outdated record cannot overwrite the local change, even after a crash.
func (a *Agent) changeServices(u *undo.Stack, before *cnm.View, c *cnm.Change) {
	for _, p := range c.Endpoints {
		if p.Was == nil || p.Was == p.Is || !isDeclared(cmp.Or(p.Is, p.Was)) {
			continue
		}
		n := before.Network(p.Was.NetworkID)
		if !isGlobal(n) || n.Dynamic {
			continue
		}
		m := &cnm.Message{
			Claim: cnm.ClaimService, Nonce: rand.Text(),
			Network: &cnm.Network{ID: n.ID, Name: n.Name}, Endpoint: &cnm.Endpoint{ID: p.Was.ID, Name: p.Was.Name},
		}
		c.Messages = append(c.Messages, cnm.Pair[cnm.Message]{Is: m})
		a.Table.BeginChange(n.ID, p.Was.ID)
		u.Push("follow the cluster store again", func(context.Context) error { a.Table.EndChange(n.ID, p.Was.ID); return nil })
		c.AfterUnlock(func(ctx context.Context) { a.options.Outbox.Send(ctx, m) })
	}
}

// publishService delivers a message of changeServices to the cluster store. The user's command has already succeeded, so every error is
// returned as a Conflict, which makes the outbox retry.
func (a *Agent) publishService(ctx context.Context, m *cnm.Message) error {
	if err := a.Table.PublishService(ctx, m.Network.ID, m.Endpoint.ID); err != nil {
		return cnm.E("", cnm.Conflict, err)
	}
	a.Table.EndChange(m.Network.ID, m.Endpoint.ID)
	return nil
}

// heir returns the ID of the host that should take over this host's services when this host leaves the cluster. It
// returns "" if no host is suitable.
func (a *Agent) heir() string {
	if a.Table.Failing() {
		return ""
	}
	peers := slices.DeleteFunc(a.Peers(), func(p Peer) bool { return !p.Can(cnm.CanYield) })
	if len(peers) == 0 {
		return ""
	}
	return slices.MaxFunc(peers, func(p, q Peer) int { return cmp.Compare(p.Seen.UnixNano(), q.Seen.UnixNano()) }).ID
}

// TransferServices transfers this host's services to one other host before this host leaves the cluster. Without quorum
// it does nothing, and the services are then deleted along with this host's container endpoints.
func (a *Agent) TransferServices(ctx context.Context) error {
	heir := a.heir()
	_, endpoints := a.clusterNetworks()
	for _, ep := range endpoints {
		if !ep.Balanced || heir == "" {
			continue
		}
		err := a.Table.Flush(ctx)
		if err == nil {
			err = a.handOver(ctx, a.core.View().Network(ep.NetworkID), ep.ID, heir, false)
		}
		if errors.Is(err, cnm.Unavailable) || errors.Is(err, cnm.Forbidden) {
			return nil
		} else if err == nil || errors.Is(err, cnm.NotFound) {
			err = a.core.ForgetService(ctx, ep.ID)
		}
		if err != nil {
			return cnm.Wrap(fmt.Sprintf("hand service %q to another host", ep.Name), err)
		}
	}
	return nil
}

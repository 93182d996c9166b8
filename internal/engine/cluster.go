package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cluster/rotation"
	"github.com/docker/libnetwork/internal/cluster/store"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/ipams/builtin"
	"github.com/docker/libnetwork/internal/ipams/shared"
)

// Cluster groups the engine's multi-host operations: membership, keys and peers.
type Cluster struct{ *Engine }

// Cluster returns the engine's multi-host operations.
func (e *Engine) Cluster() Cluster { return Cluster{e} }

// Types for clusters that an external manager runs.
type (
	// ClusterProvider is the manager. It supplies this host's membership status and addresses.
	ClusterProvider = cluster.Provider
	// ClusterKey is a key that the hosts share: its Secret, and the logical Time that orders keys by age.
	ClusterKey = cluster.Key
	// ClusterPeer is the Name and IP of a host that participates in a network.
	ClusterPeer = cnm.Peer
)

// SetProvider makes this host join the cluster that the provider describes. The host stays in the cluster for as long
// as the provider reports the host as a member. Member hosts exchange their endpoints on global-scope networks. A nil
// provider makes the host leave the cluster. The program must import package gossip.
func (e Cluster) SetProvider(provider ClusterProvider) {
	if err := e.needLinux("clusters"); err != nil && provider != nil {
		e.log.Error("join a cluster", "error", err)
		return
	}
	e.Agent.SetProvider(provider)
}

// Manages reports whether this host is a cluster manager, according to the provider passed to [Cluster.SetProvider].
func (e Cluster) Manages() bool { return e.member != nil && e.member.Manages() }

// Wait blocks until this host has joined the cluster that was configured with [Cluster.SetProvider]. It returns
// immediately if no provider is set.
func (e Cluster) Wait() {
	if e.member != nil {
		e.member.Wait(e.background.ctx)
	}
}

// WaitStopped blocks until this host has left its provider's cluster.
func (e Cluster) WaitStopped() { e.Agent.WaitStopped() }

// Matched blocks until this host's networks are in sync with the cluster store, or ctx is done. It returns nil
// immediately if there is no cluster store.
func (e Cluster) Matched(ctx context.Context) error {
	if e.Shared == nil {
		return nil
	}
	select {
	case <-e.Agent.Matched():
		return nil
	case <-e.background.ctx.Done():
		return cnm.E("", cnm.Unavailable, errors.New("the engine is being closed"))
	case <-ctx.Done():
		return cnm.E("", cnm.Timeout, fmt.Errorf("the cluster store has not answered yet: %w", context.Cause(ctx)))
	}
}

// ClusterHost describes one of the hosts that share a cluster store.
type ClusterHost = cluster.Host

// Hosts returns the hosts that share this host's cluster store, sorted by name.
func (e Cluster) Hosts(ctx context.Context) ([]ClusterHost, error) {
	if e.Shared == nil {
		return nil, cnm.E("list hosts", cnm.Unsupported, errors.New("this host has no cluster store: configure one, such as etcd, for the global scope"))
	}
	hosts, err := e.Shared.Hosts(ctx)
	return hosts, cnm.Wrap("list hosts", err)
}

// RemoveHost removes host h from the cluster and frees its names and addresses. The calling host takes over h's
// services, which keep their names and addresses. If h has sent a heartbeat recently, the call fails unless force is
// true.
//
// If the cluster uses a user-managed store rather than the built-in etcd, RemoveHost cannot revoke h's access to the
// store. If h is still running, it then writes its endpoints to the store again.
func (e Cluster) RemoveHost(ctx context.Context, h ClusterHost, force bool) error {
	err := e.MayRemove(h, force)
	if err == nil {
		err = e.Agent.RemoveHost(ctx, h, force)
	}
	return cnm.Wrap(fmt.Sprintf("remove host %q", cmp.Or(h.Name, ShortID(h.ID))), err)
}

// RemoveHostByID is like RemoveHost, for the host with the given engine ID. It judges by the host's current record.
func (e Cluster) RemoveHostByID(ctx context.Context, id string, force bool) error {
	hosts, err := e.Hosts(ctx)
	if err != nil {
		return err
	}

	i := slices.IndexFunc(hosts, func(h ClusterHost) bool { return h.ID == id })
	if i < 0 {
		return cnm.E(fmt.Sprintf("remove host %q", ShortID(id)), cnm.NotFound, errors.New("the cluster has no such host"))
	}
	return e.RemoveHost(ctx, hosts[i], force)
}

// releaseWait is how long to wait for this host to learn that another host has released a name or address.
const releaseWait = 5 * time.Second

// WhileTaken calls the given function, and retries it for up to five seconds while it returns an Exists error. Use
// WhileTaken to reserve a name or address that another host has just freed, because the news of the release may not
// have reached this host yet.
func (*Engine) WhileTaken(ctx context.Context, do func() error) error {
	// This polls, because a failed attempt writes to the store, and so would end a wait for the next change.
	for end := time.Now().Add(releaseWait); ; time.Sleep(releaseWait / 100) {
		if err := do(); !errors.Is(err, cnm.Exists) || ctx.Err() != nil || time.Now().After(end) {
			return err
		}
	}
}

// MayRemove checks the preconditions of RemoveHost without removing anything. It returns nil if RemoveHost would
// proceed.
func (e Cluster) MayRemove(h ClusterHost, force bool) error {
	if e.Shared == nil {
		return cnm.E("", cnm.Unsupported, errors.New("this host has no cluster store"))
	}
	return e.Shared.MayRemove(h, force)
}

// MayLeave returns an error if this host cannot leave the cluster because it still has endpoints on cluster networks. A
// service's endpoint does not prevent leaving if another host can take the service over.
func (e Cluster) MayLeave() error {
	if e.Shared == nil {
		return nil
	}
	return e.Agent.MayLeave()
}

// Leave prepares this host to leave the cluster. It transfers the host's services to another host. It then deletes the
// host's endpoints on cluster networks, and its local copies of those networks. Other hosts keep their copies. A
// container that the networks' policies restricted stays closed in that direction until its sandbox is deleted.
// Afterwards, close the engine, reopen it without the cluster store, and call ForgetHost to remove this host's records
// from the cluster store.
func (e Cluster) Leave(ctx context.Context) error {
	defer e.Access.Hold()() // keep WireGuard peers from rejoining the networks
	if e.Shared != nil {
		if err := e.Agent.Leave(ctx); err != nil {
			return err
		}
	}
	// Delete the WireGuard keys, so that the host generates a new key when it next joins a cluster.
	return rotation.ForgetKeys(ctx, e.Store)
}

// ForgetHost frees the names, addresses and other resources that the engine with the given ID has reserved in a cluster
// store. That engine must be closed, or running without the store.
func ForgetHost(ctx context.Context, in Store, id string) error {
	replica := func() (cnm.IPAM, error) { return builtin.New(builtin.Config{}) }
	addresses, err := shared.New(in, replica, shared.Options{Node: id})
	if err != nil {
		return err
	}
	return store.ForgetHost(ctx, in, id, addresses.ReleaseNode)
}

// SetKeys sets the complete list of keys that encrypt gossip between the cluster's hosts.
func (e Cluster) SetKeys(keys []ClusterKey) error {
	if err := e.needLinux("clusters"); err != nil {
		return err
	}
	return e.Agent.SetKeys(keys)
}

// SetChannelKeys sets the complete list of IPsec keys for encrypted networks. The hosts of a cluster need not all be
// given a new list at the same time.
func (e Cluster) SetChannelKeys(keys []ClusterKey) error {
	if err := e.needLinux("clusters"); err != nil {
		return err
	}
	return e.overlay.SetIPsecKeys(keys)
}

// RotateKeys asks all hosts in the cluster to replace their keys for encrypted networks. It returns the rotation's
// sequence number without waiting for the hosts. A host has finished when its ClusterHost.Rotation is at least that
// number and it has only one key left.
func (e Cluster) RotateKeys(context.Context) (number int, err error) {
	return e.Agent.Rotation.Rotate()
}

// Peers returns the cluster's hosts that participate in a network, or nil outside a cluster.
func (e Cluster) Peers(networkID string) []ClusterPeer {
	if e.member == nil {
		return nil
	}
	return e.member.Peers(networkID)
}

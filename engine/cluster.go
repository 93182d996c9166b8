package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cluster/store"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/feature/overlay"
	"github.com/docker/libnetwork/internal/ipams/builtin"
	"github.com/docker/libnetwork/internal/ipams/shared"
)

// Cluster is an engine's part in a cluster that another program manages.
type Cluster struct{ *Engine }

// Cluster returns the engine's part in a cluster.
func (e *Engine) Cluster() Cluster { return Cluster{e} }

// SetProvider makes this host part of the cluster that the provider tells of, as long as it says so: hosts
// then know each other's endpoints on networks of global scope. Nil ends that. The program must have
// linked package gossip.
func (e Cluster) SetProvider(provider cluster.Provider) {
	if err := e.needLinux("clusters"); err != nil && provider != nil {
		e.log.Error("join a cluster", "error", err)
		return
	}
	e.agent.SetProvider(provider)
}

// Manages reports whether the provider says that this host is one of the cluster's managers.
func (e Cluster) Manages() bool { return e.member != nil && e.member.Manages() }

// Wait waits until this host takes part in the cluster of its provider; without one it returns
// at once.
func (e Cluster) Wait() {
	if e.member != nil {
		e.member.Wait(e.background.ctx)
	}
}

// WaitStopped waits until this host takes no part in a provider's cluster any more.
func (e Cluster) WaitStopped() { e.agent.WaitStopped() }

// Matched waits until this host has the networks that are in the store which it shares with others, or ctx is done.
func (e Cluster) Matched(ctx context.Context) error {
	if e.shared == nil {
		return nil
	}
	select {
	case <-e.agent.Matched():
		return nil
	case <-e.background.ctx.Done():
		return cnm.E("", cnm.Unavailable, errors.New("the engine is being closed"))
	case <-ctx.Done():
		return cnm.E("", cnm.Timeout, fmt.Errorf("the cluster store has not answered yet: %w", context.Cause(ctx)))
	}
}

// ClusterHost is a host that shares a store with others.
type ClusterHost = cluster.Host

// Hosts returns the hosts that share the store of this one, sorted by name.
func (e Cluster) Hosts(ctx context.Context) ([]ClusterHost, error) {
	if e.shared == nil {
		return nil, cnm.E("list hosts", cnm.Unsupported, errors.New("this host has no cluster store: configure one, such as etcd, for the global scope"))
	}
	hosts, err := e.shared.Hosts(ctx)
	return hosts, cnm.Wrap("list hosts", err)
}

// RemoveHost shuts a host out, and frees its names and addresses. Its services, which are those of all hosts, become this host's, and
// keep their names and addresses. A host that reported lately is refused without force. One that reaches the store without a record
// there, as one of the user does, publishes its endpoints again.
func (e Cluster) RemoveHost(ctx context.Context, h ClusterHost, force bool) error {
	err := e.MayRemove(h, force)
	if err == nil {
		err = e.agent.RemoveHost(ctx, h, force)
	}
	return cnm.Wrap(fmt.Sprintf("remove host %q", cmp.Or(h.Name, ShortID(h.ID))), err)
}

// takeTime is how long this host may take to learn that another one's names and addresses are free.
const takeTime = 5 * time.Second

// WhileTaken tries again while a name or an address is still in use that another host has just given up.
func (Inside) WhileTaken(ctx context.Context, do func() error) error {
	for end := time.Now().Add(takeTime); ; time.Sleep(takeTime / 100) {
		if err := do(); !errors.Is(err, cnm.Exists) || ctx.Err() != nil || time.Now().After(end) {
			return err
		}
	}
}

// MayRemove returns the error that RemoveHost would begin with; nil if it would try.
func (e Cluster) MayRemove(h ClusterHost, force bool) error {
	if e.shared == nil {
		return cnm.E("", cnm.Unsupported, errors.New("this host has no cluster store"))
	}
	return e.shared.MayRemove(h, force)
}

// MayLeave returns an error while endpoints of this host are on networks that all hosts have. Services do not count if another host
// can take them over.
func (e Cluster) MayLeave() error {
	if e.shared == nil {
		return nil
	}
	return e.agent.MayLeave()
}

// Leave hands this host's services to another host, and deletes what else it has of the networks that all hosts have: its endpoints
// there, and its copies of the networks. Other hosts keep theirs. The engine must be closed after it, and opened again without the
// store; ForgetHost does the rest.
func (e Cluster) Leave(ctx context.Context) error {
	defer e.access.Hold()() // or peers would join the networks again
	if e.shared != nil {
		if err := e.agent.Leave(ctx); err != nil {
			return err
		}
	}
	// The next cluster gets to know this host by another key.
	return overlay.ForgetKeys(ctx, e.store)
}

// ForgetHost frees in a store what the engine of that id has claimed there. The engine must be closed, or without the
// store.
func ForgetHost(ctx context.Context, in Store, id string) error {
	replica := func() (cnm.IPAM, error) { return builtin.New(builtin.Config{}) }
	addresses, err := shared.New(in, replica, shared.Options{Node: id})
	if err != nil {
		return err
	}
	return store.ForgetHost(ctx, in, id, addresses.ReleaseNode)
}

// SetKeys gives all keys by which the hosts of the cluster encrypt what they tell each other.
func (e Cluster) SetKeys(keys []cluster.Key) error {
	if err := e.needLinux("clusters"); err != nil {
		return err
	}
	return e.agent.SetKeys(keys)
}

// SetChannelKeys gives all keys by which the hosts of the cluster encrypt networks. Hosts may get new ones at different times.
func (e Cluster) SetChannelKeys(keys []cluster.Key) error {
	if err := e.needLinux("clusters"); err != nil {
		return err
	}
	return e.overlay.SetIPsecKeys(keys)
}

// RotateKeys has all hosts of the cluster replace their keys for encrypted networks. It returns when that has begun. A
// host has done so when its Rotation is the number that is returned, or a higher one, and it has a single key.
func (e Cluster) RotateKeys(context.Context) (number int, err error) {
	return e.overlay.Rotate(e.shared)
}

// Peers returns the hosts of the cluster that have a network; none without a cluster.
func (e Cluster) Peers(networkID string) []cnm.Peer {
	if e.member == nil {
		return nil
	}
	return e.member.Peers(networkID)
}

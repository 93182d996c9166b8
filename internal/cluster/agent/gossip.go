package agent

import (
	"errors"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cnm"
)

var errNoGossip = errors.New("the program has not linked gossip; import github.com/docker/libnetwork/gossip")

// SetProvider makes this host join the gossip cluster of an external cluster manager, such as swarm mode, and stay in it
// while the manager reports it as a member. A nil provider makes it leave.
func (a *Agent) SetProvider(provider cluster.Provider) {
	switch {
	case a.Member != nil:
		a.Member.SetProvider(a.options.Running, provider)
	case provider != nil:
		a.options.Log.Error("join a cluster: " + errNoGossip.Error())
	}
}

// WaitStopped blocks until this host has left the gossip cluster that it joined through SetProvider.
func (a *Agent) WaitStopped() {
	if a.Member != nil {
		a.Member.WaitStopped(a.options.Running)
	}
}

// SetKeys replaces the gossip encryption keys.
func (a *Agent) SetKeys(keys []cluster.Key) error {
	if a.Member == nil {
		return cnm.E("", cnm.Unsupported, errNoGossip)
	}
	return a.Member.SetKeys(keys)
}

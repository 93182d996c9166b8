package agent

import (
	"errors"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cnm"
)

var errNoGossip = errors.New("the program has not linked gossip; import github.com/docker/libnetwork/gossip")

// SetProvider makes this host part of the provider's cluster, as long as that says so. Nil ends that.
func (a *Agent) SetProvider(provider cluster.Provider) {
	switch {
	case a.Member != nil:
		a.Member.SetProvider(a.options.Running, provider)
	case provider != nil:
		a.options.Log.Error("join a cluster: " + errNoGossip.Error())
	}
}

// WaitStopped waits until this host takes no part in a provider's cluster any more.
func (a *Agent) WaitStopped() {
	if a.Member != nil {
		a.Member.WaitStopped(a.options.Running)
	}
}

// SetKeys gives all keys of that cluster's gossip.
func (a *Agent) SetKeys(keys []cluster.Key) error {
	if a.Member == nil {
		return cnm.E("", cnm.Unsupported, errNoGossip)
	}
	return a.Member.SetKeys(keys)
}

package diag

import (
	"context"
	"encoding/json"
	"net/netip"
	"slices"
	"time"

	"github.com/docker/libnetwork/internal/cluster/agent"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/survey"
	"github.com/docker/libnetwork/internal/netstate"
)

// This file asks the other hosts for two facts that their records lack: the addresses of their interfaces, and the ports that
// their containers publish.

// locateTime is how long a host may take to answer a Sought.
const locateTime = 2 * time.Second

// Sought is an address or a published port that another host may have. Either Address or Port is set.
type Sought struct {
	Address  netip.Addr        `json:"address,omitzero"`
	Protocol netstate.Protocol `json:"protocol,omitempty"`
	Port     uint16            `json:"port,omitempty"`
}

// locateRequest carries a Sought.
type locateRequest struct {
	Locate Sought `json:"locate"`
}

type locateReply struct {
	Matches bool `json:"found"`
}

// Locate returns the other hosts that say that they have an address, or publish a port. It leaves out the hosts that are down
// or do not answer. A worker finds none.
func Locate(ctx context.Context, e *engine.Engine, sought Sought) []agent.Peer {
	state := ClusterStateOf(e)
	peers := slices.DeleteFunc(state.Peers, func(p agent.Peer) bool { return state.StateOf(p).Off() })
	if len(peers) == 0 || !state.Quorum() || e.Shared.Restricted(e.ID()) {
		return nil
	}

	var ids []string
	for _, p := range peers {
		ids = append(ids, p.ID)
	}
	ctx, cancel := context.WithTimeout(ctx, locateTime)
	defer cancel()
	answers, _ := e.Shared.Requests.Ask(ctx, ids, locateRequest{Locate: sought}, ids) // after an error, no host has an answer

	return slices.DeleteFunc(peers, func(p agent.Peer) bool {
		var reply locateReply
		return json.Unmarshal(answers[p.ID], &reply) != nil || !reply.Matches
	})
}

// answerLocate answers an administrator host's Locate.
func (o Options) answerLocate(ctx context.Context, from string, sought Sought) locateReply {
	e := o.Engine
	if e.Shared.Restricted(from) {
		return locateReply{}
	}
	if !sought.Address.IsValid() {
		return locateReply{Matches: publishes(e, sought.Protocol, sought.Port)}
	}

	addresses, _ := survey.Addresses(ctx, e.HostNamespace()) // none after an error
	return locateReply{Matches: slices.Contains(addresses, sought.Address)}
}

// publishes reports whether this host publishes a port to other machines, for a service or for a container on a cluster network.
func publishes(e *engine.Engine, protocol netstate.Protocol, port uint16) bool {
	const fromHostProcess = false
	address := e.Self().Address
	if service, found := e.PublishedAtAddress(protocol, port, address); found && service.Serves(address, fromHostProcess) {
		return true
	}

	hasPort := func(b cnm.PortBinding) bool {
		return netstate.Protocol(b.Protocol) == protocol && b.HostPorts().Contains(port) && !b.HostIP.IsLoopback()
	}
	v := e.View()
	for _, sb := range v.Sandboxes() {
		bindings, onClusterNetwork := slices.Clone(RuntimePorts(sb)), false
		for _, ep := range v.Members(sb.ID) {
			n := v.Network(ep.NetworkID)
			onClusterNetwork = onClusterNetwork || (n != nil && n.Scope == cnm.Global)
			bindings = append(bindings, ep.Published...)
		}
		if onClusterNetwork && slices.ContainsFunc(bindings, hasPort) {
			return true
		}
	}
	return false
}

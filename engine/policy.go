package engine

import (
	"context"
	"errors"
	"fmt"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
)

// Policies, which a Network has in Policies.
type (
	// Policy says who may reach containers of a network.
	Policy = cnm.Policy
	// PolicyPeer names some who may.
	PolicyPeer = cnm.PolicyPeer
	// PolicyPorts are ports that they may reach.
	PolicyPorts = cnm.PolicyPorts
)

// NewPolicy returns a policy as it is typed. To is the labels of the containers that it selects, such as "app=db" or
// "app=db,tier=back"; empty selects the whole network. Each of from is labels, an address, a subnet, "network:NAME" or
// "all"; "none" or an empty list allows no source. Ports are such as "5432/tcp", "8000-8100/udp" or "icmp"; none are all, of all protocols.
func NewPolicy(name, to string, from []string, ports ...string) (p Policy, err error) {
	if p, err = cnm.ParsePolicy(name, from, ports); err != nil {
		return p, err
	}
	if to != "" {
		if p.To, err = cnm.ParseSelector(to); err != nil {
			return p, err
		}
	}
	return p, p.Check()
}

// CreatePolicy adds a policy to a network, on all hosts that have it. When it returns, the policy is in force on this host.
// Connections that are open stay open. One of the same name is an error of the kind Exists.
func (e *Engine) CreatePolicy(ctx context.Context, n *Network, draft Policy) (err error) {
	defer e.begin("create policy")(&err)
	draft.Number, draft.Created = 0, core.Now()
	if err = draft.Check(); err == nil {
		err = core.CheckPeers(n, &draft, e.View().Networks())
	}
	if err == nil {
		err = e.core.EditPolicies(ctx, n.ID, func(there []Policy) ([]Policy, error) {
			for _, p := range there {
				if p.Name == draft.Name {
					return nil, cnm.E("", cnm.Exists, errors.New("a policy with that name already exists in the network; delete it, or choose another name"))
				}
			}
			return append(there, draft), nil
		})
	}
	return named(fmt.Sprintf("create policy %q of %s", draft.Name, subject(core.OfNetwork(n))), err)
}

// DeletePolicy takes a policy from a network, on all hosts that have it.
func (e *Engine) DeletePolicy(ctx context.Context, n *Network, name string) (err error) {
	defer e.begin("delete policy")(&err)
	err = e.core.EditPolicies(ctx, n.ID, func(there []Policy) ([]Policy, error) {
		for i, p := range there {
			if p.Name == name {
				return append(there[:i], there[i+1:]...), nil
			}
		}
		return nil, cnm.E("", cnm.NotFound, errors.New("the network has no policy of that name"))
	})
	return named(fmt.Sprintf("delete policy %q of %s", name, subject(core.OfNetwork(n))), err)
}

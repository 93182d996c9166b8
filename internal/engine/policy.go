package engine

import (
	"context"
	"errors"
	"fmt"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
)

// Policy restricts the traffic to or from selected containers of a network. Build one with [NewPolicy] or
// [NewEgressPolicy].
type Policy = cnm.Policy

// Components of policies.
type (
	// PolicyPeer is a traffic source that a policy allows.
	PolicyPeer = cnm.PolicyPeer
	// PolicyPorts is a range of destination ports that a policy allows.
	PolicyPorts = cnm.PolicyPorts
)

// NewPolicy builds an ingress policy from its text form. The "to" parameter gives the labels of the containers to
// protect, such as "app=db" or "app=db,tier=back". If it is empty, the policy protects the whole network.
//
// The "from" parameter lists the allowed sources. Each is a set of labels, an address, a subnet, "network:NAME" or
// "all". An empty list, or "none", allows no source. Ports look like "5432/tcp", "8000-8100/udp" or "icmp". If no ports
// are given, all ports and protocols are allowed.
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

// CreatePolicy adds a policy to a network on all hosts. It is enforced on this host by the time the call returns.
// Established connections stay open. A duplicate name returns Exists.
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

// DeletePolicy removes a policy from a network on all hosts.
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

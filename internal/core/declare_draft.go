package core

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/spelling"
)

// Draft validates the declaration, and gives each record an ID, a creation time and the label cnm.LabelOwner. It calls
// the complete callback on each valid network to fill in driver-dependent fields.
func (d *Declared) Draft(v *cnm.View, newID func() string, now time.Time, complete func(*DeclaredNetwork) error) error {
	if err := cnm.CheckPrintable(d.Owner); err != nil {
		return cnm.Wrap("owner", err)
	}
	for i := range d.Networks {
		n := &d.Networks[i]
		n.Schema, n.ID, n.Created, n.Labels, n.Source = cnm.SchemaVersion, newID(), now, owned(n.Labels, d.Owner), d.Source
		err := d.draftNetwork(v, n)
		if err == nil {
			err = complete(n)
		}
		if err != nil {
			return cnm.At(n.Where, fmt.Sprintf("network %q", n.Name), err)
		}
	}
	if err := d.checkPeers(v); err != nil {
		return err
	}
	for i := range d.Endpoints {
		ep := &d.Endpoints[i]
		ep.Source = d.Source
		if err := checkDeclaredEndpoint(ep); err != nil {
			return err
		}
		ep.Schema, ep.ID, ep.Created, ep.Labels = cnm.SchemaVersion, newID(), now, owned(ep.Labels, d.Owner)
	}
	return nil
}

func (d *Declared) draftNetwork(v *cnm.View, n *DeclaredNetwork) error {
	existing := v.NetworkByName(n.Name)
	if n.External && existing != nil {
		n.Scope = existing.Scope
	}
	err := cnm.CheckPrintable(n.Name)
	if err == nil {
		err = n.Check()
	}
	for i := range n.Policies {
		draft := &n.Policies[i]
		draft.Number, draft.Created, draft.Labels, draft.Source = 0, n.Created, owned(draft.Labels, d.Owner), d.Source
		if err == nil && !d.Rollback {
			err = checkDeclaredPolicy(existing, *draft)
		}
	}
	if err == nil && !n.External {
		err = n.TakeConfig(v)
	}
	return err
}

func checkDeclaredEndpoint(ep *DeclaredEndpoint) error {
	err := ep.Check()
	if err == nil && ep.Balanced {
		err = cnm.CheckPrintable(ep.Name)
	}
	switch {
	case err == nil:
		return nil
	case ep.Balanced:
		return cnm.At(ep.Where, fmt.Sprintf("service %q", ep.Name+"."+ep.Network), err)
	}
	return cnm.At(ep.Where, fmt.Sprintf("container %q in network %q", ep.Container, ep.Network), err)
}

// checkPeers returns an error if a declared policy names an unknown network. A network is known if it already exists or
// is part of the declaration.
func (d *Declared) checkPeers(v *cnm.View) error {
	all := v.Networks()
	for i := range d.Networks {
		all = append(all, &d.Networks[i].Network)
	}
	for _, n := range d.Networks {
		for i := range n.Policies {
			if err := CheckPeers(&n.Network, &n.Policies[i], all); err != nil {
				return cnm.At(n.Where, fmt.Sprintf("policy %q", n.Policies[i].Name+"."+n.Name), err)
			}
		}
	}
	return nil
}

// CheckPeers returns an error if policy p names a network that does not exist, because a mistyped name would silently
// allow no traffic. It also returns an error if a cluster network's policy names a local network. The "of" parameter is
// the network that p belongs to, and the "all" parameter lists the existing networks.
func CheckPeers(of *cnm.Network, p *cnm.Policy, all []*cnm.Network) error {
	named := p.NamedNetworks()
	for _, peer := range p.From {
		named = append(named, peer.Network)
	}
	for _, name := range named {
		i := slices.IndexFunc(all, func(n *cnm.Network) bool { return n.Name == name })
		if name == "" || (i >= 0 && (all[i].Scope == cnm.Global || of.Scope != cnm.Global)) {
			continue
		}
		if i >= 0 {
			return cnm.E("", cnm.Invalid, fmt.Errorf("network %q: is on this host only, but network %q is a cluster network; choose one that all hosts have", name, of.Name))
		}
		var names []string
		for _, n := range all {
			names = append(names, n.Name)
		}
		return cnm.E("", cnm.NotFound, fmt.Errorf("network %q: not found; %s", name, spelling.Advice(name, names)))
	}
	return nil
}

// checkDeclaredPolicy validates a policy. It skips selectors that are unchanged from the stored policy, so that an
// invalid selector stored by an earlier release does not block other changes.
func checkDeclaredPolicy(existing *cnm.Network, draft cnm.Policy) error {
	if existing != nil {
		if stored := existing.Policy(draft.Name); stored != nil && stored.SameSelectors(&draft) {
			draft.To, draft.From = nil, nil
		}
	}
	return cnm.Wrap(fmt.Sprintf("policy %q", draft.Name), draft.Check())
}

func owned(labels map[string]string, owner string) map[string]string {
	out := make(map[string]string, len(labels)+1)
	maps.Copy(out, labels)
	out[cnm.LabelOwner] = owner
	return out
}

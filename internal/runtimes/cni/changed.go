package cni

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/containernetworking/cni/pkg/types"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/shellcmd"
)

// A configuration changes, and the network that was made for the older one stays: under the
// same name, or under another with the same subnet or bridge. It gives way if the plugin has
// made it and nothing is attached to it.

// made returns the configuration that the plugin has made a network for, or nil if the network is of
// another's making.
func made(is httpapi.Network) *network {
	text, found := is.Labels[labelNetwork]
	var out network
	if !found || json.Unmarshal([]byte(text), &out) != nil || out.Name != is.Name {
		return nil
	}
	out.Subnets = normal(out.Subnets)
	return &out
}

// keeper is where networks are kept.
type keeper interface {
	listNetworks(context.Context) ([]httpapi.Network, error)
	// deleteNetwork deletes a network. One that has an endpoint, or is just getting one, is Forbidden.
	deleteNetwork(ctx context.Context, id string) error
	// forgetDead deletes what is recorded of containers whose namespace is gone.
	forgetDead(context.Context) error
}

// giveWay deletes the networks that are in the way, or none of them: then it returns one that
// stays, since it has containers or is of another's making.
func giveWay(ctx context.Context, k keeper, inTheWay func(httpapi.Network) bool) (removed int, stays *httpapi.Network, err error) {
	for try := range 2 {
		there, err := k.listNetworks(ctx)
		if err != nil {
			return removed, nil, err
		}
		there = slices.DeleteFunc(there, func(s httpapi.Network) bool { return !inTheWay(s) })
		if i := slices.IndexFunc(there, func(s httpapi.Network) bool { return made(s) == nil }); i >= 0 {
			return removed, &there[i], nil
		}
		i := slices.IndexFunc(there, func(s httpapi.Network) bool { return len(s.Endpoints) > 0 })
		if i < 0 {
			if i, err = removeAll(ctx, k, there); err != nil || i == len(there) {
				return removed + i, nil, err
			}
			removed += i
		}
		stays = &there[i]
		if try > 0 {
			break // those that are left live
		}
		if err := k.forgetDead(ctx); err != nil {
			return removed, nil, err
		}
	}
	return removed, stays, nil
}

// removeAll returns how many networks it has deleted. It ends before one that has got an endpoint
// meanwhile.
func removeAll(ctx context.Context, k keeper, networks []httpapi.Network) (int, error) {
	for i, s := range networks {
		if err := ignoreGone(k.deleteNetwork(ctx, s.ID)); errors.Is(err, cnm.Forbidden) {
			return i, nil
		} else if err != nil {
			return i, err
		}
	}
	return len(networks), nil
}

// replace deletes the network that has the wanted name and is another.
func replace(ctx context.Context, k keeper, is httpapi.Network, differs string) error {
	_, stays, err := giveWay(ctx, k, func(s httpapi.Network) bool { return s.ID == is.ID })
	switch {
	case err != nil || stays == nil:
		return err
	case made(*stays) == nil:
		return invalid("network %q: was created outside this plugin with a different configuration (%s); match it, or delete the network first: %s",
			is.Name, differs, shellcmd.Line("dnet network rm", is.Name))
	}
	return invalid("network %q: was created with a different configuration (%s) and has %d containers; restore that configuration, or remove them first",
		is.Name, differs, max(len(stays.Endpoints), 1))
}

// makeRoom deletes the networks that keep the wanted one from being made, which was refused.
// Without an error it is worth trying again. Otherwise found says whether there is a network
// in the way.
func makeRoom(ctx context.Context, k keeper, want *network, refused error) (found bool, _ error) {
	var inTheWay []func(httpapi.Network) bool
	switch {
	case errors.Is(refused, cnm.Exhausted):
		inTheWay = append(inTheWay, func(s httpapi.Network) bool { return len(s.Endpoints) == 0 && made(s) != nil })
	case errors.Is(refused, cnm.Exists), errors.Is(refused, cnm.Forbidden):
		// Links come second, as networks may share a parent.
		inTheWay = append(inTheWay, want.overlaps, want.sharesLink)
	}
	for _, is := range inTheWay {
		removed, stays, err := giveWay(ctx, k, is)
		switch {
		case err != nil:
			return true, joined([]error{refused, err})
		case stays != nil && made(*stays) != nil:
			return true, fmt.Errorf("%w, or remove the containers of network %q first, which an earlier configuration created", refused, stays.Name)
		case stays != nil:
			return true, refused
		case removed > 0:
			return true, nil
		}
	}
	return false, refused
}

// usualIPAM is the address manager of networks that name none.
const usualIPAM = "default"

// overlaps reports whether a subnet of the network that is there has addresses of a wanted one.
func (n *network) overlaps(is httpapi.Network) bool {
	// Others are of another address space than those of networks that the plugin makes.
	usual := is.IPAMDriver == usualIPAM && is.Scope == string(cnm.Local)
	return slices.ContainsFunc(n.Subnets, func(s subnet) bool {
		p, err := netip.ParsePrefix(s.Subnet)
		return err == nil && usual && slices.ContainsFunc(is.Subnets, func(s httpapi.Subnet) bool { return p.Overlaps(s.Pool) })
	})
}

// sharesLink reports whether an option names a link of the network that is there: its bridge,
// or its parent.
func (n *network) sharesLink(is httpapi.Network) bool {
	for _, value := range n.Options {
		if slices.Contains(is.HostLinks, value) {
			return true
		}
	}
	return false
}

// ready says for STATUS why an ADD would be refused for what the networks are. It returns the
// id of the network, which is empty if it is to be made.
func (n *network) ready(there []httpapi.Network) (id string, _ error) {
	stays := func(is httpapi.Network) bool { return len(is.Endpoints) > 0 || made(is) == nil }
	for _, is := range there {
		if is.Name != n.Name && is.ID != n.Name {
			continue
		}
		differs := n.differs(is)
		if differs == "" {
			return is.ID, nil
		}
		if stays(is) {
			return "", fail(types.ErrPluginNotAvailable, "network %q: was created with a different configuration (%s)", n.Name, differs)
		}
	}
	for _, is := range there {
		if n.overlaps(is) && stays(is) {
			return "", fail(types.ErrPluginNotAvailable, "network %q: its subnet overlaps that of network %q; choose another, or delete that network and its containers first", n.Name, is.Name)
		}
	}
	return "", nil
}

// sweep deletes the networks that the plugin has made and that nothing is attached to: no
// runtime names one again whose configuration is gone.
func sweep(ctx context.Context, k keeper) error {
	there, err := k.listNetworks(ctx)
	if err != nil {
		return err
	}
	var errs []error
	for _, s := range there {
		if len(s.Endpoints) > 0 || made(s) == nil {
			continue
		}
		if err := ignoreGone(k.deleteNetwork(ctx, s.ID)); err != nil && !errors.Is(err, cnm.Forbidden) {
			errs = append(errs, err)
		}
	}
	return joined(errs)
}

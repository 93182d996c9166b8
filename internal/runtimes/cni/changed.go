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

// When a CNI configuration changes, the network that was created for the old configuration remains. It may conflict
// with the new one by name, subnet or bridge. This file deletes such a network, if the plugin created it and no
// container is attached to it.

// createdConfig returns the CNI configuration from which this plugin created a network, read from the network's label.
// It returns nil if the plugin did not create the network.
func createdConfig(is httpapi.Network) *network {
	text, found := is.Labels[labelNetwork]
	var out network
	if !found || json.Unmarshal([]byte(text), &out) != nil || out.Name != is.Name {
		return nil
	}
	out.Subnets = normal(out.Subnets)
	return &out
}

// keeper is the part of a backend that lists and deletes networks.
type keeper interface {
	listNetworks(context.Context) ([]httpapi.Network, error)
	// deleteNetwork deletes a network. It returns Forbidden if the network has an endpoint or is getting one.
	deleteNetwork(ctx context.Context, id string) error
	// forgetDead deletes the records of containers whose namespace is gone.
	forgetDead(context.Context) error
}

// deleteConflicting deletes the networks for which inTheWay returns true, and returns how many it deleted. If one of
// them cannot be deleted, because it has containers or was not created by the plugin, that network is returned as the
// second result. Otherwise the second result is nil.
func deleteConflicting(ctx context.Context, k keeper, inTheWay func(httpapi.Network) bool) (removed int, stays *httpapi.Network, err error) {
	for try := range 2 {
		there, err := k.listNetworks(ctx)
		if err != nil {
			return removed, nil, err
		}
		there = slices.DeleteFunc(there, func(s httpapi.Network) bool { return !inTheWay(s) })
		if i := slices.IndexFunc(there, func(s httpapi.Network) bool { return createdConfig(s) == nil }); i >= 0 {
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
			break // dead containers were removed on the first pass, so the network is really in use
		}
		if err := k.forgetDead(ctx); err != nil {
			return removed, nil, err
		}
	}
	return removed, stays, nil
}

// removeAll deletes the networks in order, and returns how many it deleted. If a network has gained an endpoint in the
// meantime, removeAll stops there without an error.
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

// deleteOutdated deletes an existing network that has the configured name but different settings, so that the caller
// can re-create the network. If the network cannot be deleted, the error says why.
func deleteOutdated(ctx context.Context, k keeper, is httpapi.Network, differs string) error {
	_, stays, err := deleteConflicting(ctx, k, func(s httpapi.Network) bool { return s.ID == is.ID })
	switch {
	case err != nil || stays == nil:
		return err
	case createdConfig(*stays) == nil:
		return invalid("network %q: was created outside this plugin with a different configuration (%s); match it, or delete the network first: %s",
			is.Name, differs, shellcmd.Line("dnet network rm", is.Name))
	}
	return invalid("network %q: was created with a different configuration (%s) and has %d containers; restore that configuration, or remove them first",
		is.Name, differs, max(len(stays.Endpoints), 1))
}

// makeRoom deletes the unused networks that conflict with a network that could not be created. The "want" parameter is
// that network, and the "refused" parameter is the error from creating it. makeRoom reports whether it found any
// conflicting network. If it returns a nil error, the caller should try to create the network again.
func makeRoom(ctx context.Context, k keeper, want *network, refused error) (found bool, _ error) {
	var inTheWay []func(httpapi.Network) bool
	switch {
	case errors.Is(refused, cnm.Exhausted):
		inTheWay = append(inTheWay, func(s httpapi.Network) bool { return len(s.Endpoints) == 0 && createdConfig(s) != nil })
	case errors.Is(refused, cnm.Exists), errors.Is(refused, cnm.Forbidden):
		// Look for networks with overlapping subnets before networks that use the same link. A shared link is weaker
		// evidence of a conflict, because two networks can validly share a parent link.
		inTheWay = append(inTheWay, want.overlaps, want.sharesLink)
	}
	for _, is := range inTheWay {
		removed, stays, err := deleteConflicting(ctx, k, is)
		switch {
		case err != nil:
			return true, joined([]error{refused, err})
		case stays != nil && createdConfig(*stays) != nil:
			return true, fmt.Errorf("%w, or remove the containers of network %q first, which an earlier configuration created", refused, stays.Name)
		case stays != nil:
			return true, refused
		case removed > 0:
			return true, nil
		}
	}
	return false, refused
}

// defaultIPAM is the name of the default IPAM driver.
const defaultIPAM = "default"

// overlaps reports whether an existing network's subnets overlap any of n's.
func (n *network) overlaps(is httpapi.Network) bool {
	// This plugin creates networks with local scope and the default IPAM driver. A network with another scope or IPAM
	// driver is in a different address space, so its subnets cannot conflict.
	usual := is.IPAMDriver == defaultIPAM && is.Scope == string(cnm.Local)
	return slices.ContainsFunc(n.Subnets, func(s subnet) bool {
		p, err := netip.ParsePrefix(s.Subnet)
		return err == nil && usual && slices.ContainsFunc(is.Subnets, func(s httpapi.Subnet) bool { return p.Overlaps(s.Pool) })
	})
}

// sharesLink reports whether one of n's options names an existing network's bridge or parent link.
func (n *network) sharesLink(is httpapi.Network) bool {
	for _, value := range n.Options {
		if slices.Contains(is.HostLinks, value) {
			return true
		}
	}
	return false
}

// ready implements the CNI STATUS command for network n, by checking whether a CNI ADD could succeed. It returns an
// error if n conflicts with one of the given existing networks. Otherwise it returns n's ID, or "" if n does not exist
// yet.
func (n *network) ready(networks []httpapi.Network) (id string, _ error) {
	// ADD deletes a conflicting network, unless that has endpoints or was not created by this plugin.
	irreplaceable := func(existing httpapi.Network) bool {
		return len(existing.Endpoints) > 0 || createdConfig(existing) == nil
	}

	for _, existing := range networks {
		if existing.Name != n.Name && existing.ID != n.Name {
			continue
		}
		differs := n.differingKey(existing)
		if differs == "" {
			return existing.ID, nil
		}
		if irreplaceable(existing) {
			return "", fail(types.ErrPluginNotAvailable, "network %q: was created with a different configuration (%s)", n.Name, differs)
		}
	}

	for _, existing := range networks {
		if n.overlaps(existing) && irreplaceable(existing) {
			return "", fail(types.ErrPluginNotAvailable, "network %q: its subnet overlaps that of network %q; choose another, or delete that network and its containers first", n.Name, existing.Name)
		}
	}
	return "", nil
}

// sweep deletes the plugin's networks that have no endpoints. Nothing else would delete them, because a runtime never
// mentions a network again once its configuration file is removed.
func sweep(ctx context.Context, k keeper) error {
	there, err := k.listNetworks(ctx)
	if err != nil {
		return err
	}
	var errs []error
	for _, s := range there {
		if len(s.Endpoints) > 0 || createdConfig(s) == nil {
			continue
		}
		if err := ignoreGone(k.deleteNetwork(ctx, s.ID)); err != nil && !errors.Is(err, cnm.Forbidden) {
			errs = append(errs, err)
		}
	}
	return joined(errs)
}

package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
)

// EnsureNetwork returns the network with the given name, creating it if necessary. A new network is a bridge with a
// free IPv4 subnet, unless Config.DefaultDriver or the options say otherwise. If the network exists but its settings
// conflict with an option, EnsureNetwork returns an Exists error. Differing labels are not a conflict.
func (e *Engine) EnsureNetwork(ctx context.Context, name string, options ...NetworkOption) (*Network, error) {
	usual := Network{Name: name, Driver: cmp.Or(e.config.DefaultDriver, "bridge"), EnableIPv4: true}
	draft := usual
	for _, option := range options {
		if err := option(&draft); err != nil {
			return nil, named(fmt.Sprintf("network %q", name), err)
		}
	}
	found := e.View().NetworkByName(name)
	if found == nil {
		made, err := e.Inside().CreateNetwork(ctx, draft)
		if err == nil {
			return made, nil
		}
		if found = e.awaitNetwork(ctx, name, err); found == nil {
			return nil, err
		}
	}
	if is, wanted := differs(found, &draft, &usual); wanted != "" {
		err := fmt.Errorf("already exists with %s instead of %s; choose another name, or delete it", is, wanted)
		return nil, cnm.E(fmt.Sprintf("network %q", name), Exists, err)
	}
	return found, nil
}

// creationWait is how long to wait for a network that another goroutine or host is creating.
const creationWait = 10 * time.Second

// awaitNetwork handles the error from a failed attempt to create the named network. If err says that the name is taken,
// another caller may still be creating the network, so awaitNetwork waits for it to appear and returns it. It returns
// nil for any other error, and on timeout.
func (e *Engine) awaitNetwork(ctx context.Context, name string, err error) *Network {
	var inUse cnm.NetworkNameError
	if !errors.As(err, &inUse) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, creationWait)
	defer cancel()
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for {
		if found := e.View().NetworkByName(name); found != nil {
			return found
		}
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
	}
}

// Network returns the network with the given name, or a NotFound error.
func (e *Engine) Network(name string) (*Network, error) {
	if n := e.View().NetworkByName(name); n != nil {
		return n, nil
	}
	return nil, cnm.E(fmt.Sprintf("network %q", name), NotFound, errors.New("not found; create it with EnsureNetwork"))
}

// differs compares the existing network n with the requested settings in draft. It returns the actual and the requested
// value of the first setting that differs, or two empty strings if all match. The "usual" parameter holds the default
// settings. Settings that draft leaves at their default are skipped, because the caller did not choose them.
func differs(n, draft, usual *Network) (is, wanted string) {
	for _, field := range []struct{ what, is, wanted, usual string }{
		{"driver", n.Driver, draft.Driver, usual.Driver},
		{"scope", string(n.Scope), string(draft.Scope), ""},
		{"IPAM driver", n.IPAM.Driver, draft.IPAM.Driver, ""},
		{"IPv4", fmt.Sprint(n.EnableIPv4), fmt.Sprint(draft.EnableIPv4), fmt.Sprint(usual.EnableIPv4)},
		{"IPv6", fmt.Sprint(n.EnableIPv6), fmt.Sprint(draft.EnableIPv6), fmt.Sprint(usual.EnableIPv6)},
		{"internal", fmt.Sprint(n.Internal), fmt.Sprint(draft.Internal), fmt.Sprint(usual.Internal)},
	} {
		if field.wanted != field.usual && field.is != field.wanted {
			return field.what + " " + field.is, field.what + " " + field.wanted
		}
	}
	for key, value := range draft.Options {
		if n.Options[key] != value {
			return fmt.Sprintf("option %s=%s", key, n.Options[key]), fmt.Sprintf("%s=%s", key, value)
		}
	}
	subnets := slices.Concat(n.Subnets4, n.Subnets6)
	for _, pool := range slices.Concat(draft.IPAM.IPv4, draft.IPAM.IPv6) {
		if !slices.ContainsFunc(subnets, func(s cnm.Subnet) bool { return isSubnet(s, pool) }) {
			return "subnets " + describe(subnets), describePool(pool)
		}
	}
	return "", ""
}

func isSubnet(s cnm.Subnet, pool PoolConfig) bool {
	return s.Pool.Prefix == pool.Pool && (!pool.Gateway.IsValid() || s.Gateway.Addr() == pool.Gateway)
}

func describe(subnets []cnm.Subnet) string {
	var all []netip.Prefix
	for _, s := range subnets {
		all = append(all, s.Pool.Prefix)
	}
	return fmt.Sprint(all)
}

func describePool(pool PoolConfig) string {
	if pool.Gateway.IsValid() {
		return fmt.Sprintf("%s and the gateway %s", pool.Pool, pool.Gateway)
	}
	return pool.Pool.String()
}

// Plan returns the properties that the driver derives from a network's options, such as whether it is encrypted.
func (e *Engine) Plan(n *Network) Plan { return e.providers.PlanOf(n) }

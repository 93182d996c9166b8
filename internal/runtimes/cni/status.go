package cni

import (
	"context"
	"math"
	"strings"

	"github.com/containernetworking/cni/pkg/types"

	"github.com/docker/libnetwork/httpapi"
)

// status implements STATUS. It returns the reason why an ADD would fail, as far as that is predictable. If the daemon
// is unreachable or unhealthy, the error has the CNI code for limited connectivity, because existing containers cannot
// resolve names without the daemon.
func (b *backend) status(ctx context.Context) error {
	if b.own == nil {
		health, err := b.health(ctx)
		if err != nil {
			limited := coded(err)
			limited.Code = types.ErrLimitedConnectivity
			return limited
		}
		if !health.Healthy {
			return fail(types.ErrLimitedConnectivity, "the daemon at %s is unhealthy: %s", b.conf.socket, strings.Join(health.Problems, "; "))
		}
	}
	there, err := b.listNetworks(ctx)
	if err != nil {
		return unavailable(err)
	}
	id, err := b.conf.network.ready(there)
	switch {
	case err != nil:
		return err
	case id == "" && b.own != nil:
		return b.process.checkKernel(ctx, b.conf)
	case id == "":
		return nil
	}
	n, err := b.getNetwork(ctx, id)
	if err != nil {
		return unavailable(err)
	}
	return exhausted(n)
}

// checkKernel returns an error if the kernel lacks a feature that the network needs.
func (p Process) checkKernel(ctx context.Context, c *configuration) error {
	var err error
	if p.HandOver != nil {
		err = p.HandOver()
	} else {
		err = p.CheckKernel(ctx, c.network.Driver, c.firewall)
	}
	if err != nil {
		return unavailable(err)
	}
	return nil
}

// unavailable converts err to a CNI error that the STATUS command may return. The code is ErrLimitedConnectivity if err
// already has that code, and ErrPluginNotAvailable otherwise.
func unavailable(err error) error {
	out := coded(err)
	if out.Code != types.ErrLimitedConnectivity {
		out.Code = types.ErrPluginNotAvailable
	}
	return out
}

// exhausted returns an error if the network has no free address in one of its families.
func exhausted(n httpapi.Network) error {
	free, used := make(map[bool]uint64), make(map[bool]int)
	for _, s := range n.Subnets {
		is4, left := s.Pool.Addr().Is4(), uint64(math.MaxUint64)
		if s.Available != nil {
			left = *s.Available
		}
		free[is4] = max(free[is4], left)
		used[is4] += s.Used
	}
	for is4, left := range free {
		if left > 0 {
			continue
		}
		family := map[bool]string{true: "IPv4", false: "IPv6"}[is4]
		return fail(types.ErrPluginNotAvailable, "network %q: has no %s address left, %d are in use; give it another subnet, or remove containers", n.Name, family, used[is4])
	}
	return nil
}

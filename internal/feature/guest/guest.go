// Package guest is the feature that lets a VM take a container's place. The sandbox routes for the VM through a tap, with NAT
// in both directions. Outside the sandbox, the VM's packets are therefore those of an ordinary container.
package guest

import (
	"cmp"
	"context"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/drivers/linkoption"
	"github.com/docker/libnetwork/internal/feature/attach"
	"github.com/docker/libnetwork/internal/feature/dns"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/util/undo"
)

// kind is the core.Scope.Kind of a sandbox's [netstate.Guest] table.
const kind = "the rules for a guest"

// Feature describes the taps and their firewall rules. It implements [cnm.Feature].
type Feature struct {
	core   *core.Core
	attach *attach.Feature
	dns    *dns.Feature
}

// New returns the feature, and registers it with the core's queue.
func New(c *core.Core, attach *attach.Feature, dns *dns.Feature) *Feature {
	f := &Feature{core: c, attach: attach, dns: dns}
	c.Queue.Handle(kind, f.WriteRules)

	return f
}

// Link holds the settings of a tap that follow from the sandbox's networks.
type Link struct {
	MTU int
	// Gateways holds the tap's IPv4 address, which DNS always needs. Its IPv6 address follows if the sandbox has one too.
	Gateways []netip.Prefix
}

// DescribeLink returns the settings of a sandbox's tap. Its MTU is the lowest of the sandbox's interfaces.
func (f *Feature) DescribeLink(v *cnm.View, sb *cnm.Sandbox) (Link, error) {
	parts, err := f.attach.Sandbox(v, sb)
	if err != nil {
		return Link{}, err
	}

	members := v.Members(sb.ID)
	var mtus []int
	for _, part := range parts {
		for _, link := range part.Links {
			isInterface := func(ep *cnm.Endpoint) bool { return ep.Interface == link.Name }
			if part.Namespace == sb.Namespace.Path && slices.ContainsFunc(members, isInterface) {
				mtus = append(mtus, cmp.Or(link.MTU, netstate.DefaultMTU))
			}
		}
	}

	four, six := netstate.GuestGateways()
	out := Link{MTU: netstate.DefaultMTU, Gateways: []netip.Prefix{four}}
	if len(mtus) > 0 {
		out.MTU = slices.Min(mtus)
	}
	if slices.ContainsFunc(members, func(ep *cnm.Endpoint) bool { return ep.IPv6.IsValid() }) {
		out.MTU, out.Gateways = max(out.MTU, netstate.LeastIPv6MTU), append(out.Gateways, six)
	}
	return out, nil
}

// Reserve implements cnm.Feature. A tap needs no resources, because its name and addresses are the same in every sandbox.
func (*Feature) Reserve(context.Context, *undo.Stack, *cnm.View, *cnm.Change) error { return nil }

// Parts returns the tap, its addresses and the sysctls of each affected sandbox that has a tap.
func (f *Feature) Parts(v *cnm.View, c *cnm.Change) (out []netstate.Part, _ error) {
	for _, sb := range withTaps(v, c) {
		link, err := f.DescribeLink(v, sb)
		if err != nil {
			return nil, err
		}

		mac, _ := netstate.GuestMACs()
		hasIPv6 := len(link.Gateways) > 1
		part := netstate.Part{
			Owner: sb.Owner(), Namespace: sb.Namespace.Path,
			Links: []netstate.Link{{Name: netstate.GuestLink, Kind: netstate.Tap, MAC: mac, MTU: link.MTU, User: uint32(sb.Tap.Owner)}},
			Sysctls: append(linkoption.Sysctls(netstate.GuestLink, hasIPv6),
				netstate.Sysctl{Key: netstate.Forwarding4, Value: "1"},
				// The sandbox's DNS server listens on a loopback address.
				netstate.Sysctl{Key: "net/ipv4/conf/" + netstate.GuestLink + "/route_localnet", Value: "1"}),
		}
		if hasIPv6 {
			part.Sysctls = append(part.Sysctls, netstate.Sysctl{Key: netstate.Forwarding6, Value: "1"})
		}
		for _, gateway := range link.Gateways {
			part.Addrs = append(part.Addrs, netstate.Addr{Link: netstate.GuestLink, Prefix: gateway})
		}

		out = append(out, part)
	}
	return out, nil
}

func withTaps(v *cnm.View, c *cnm.Change) (out []*cnm.Sandbox) {
	for _, id := range c.SandboxIDs() {
		if sb := v.Sandbox(id); sb != nil && sb.Tap != nil {
			out = append(out, sb)
		}
	}
	return out
}

// Follow writes the rules before the operation returns. They are written outside the commit, because a process in the sandbox
// can block nftables updates there.
func (f *Feature) Follow(_ context.Context, v *cnm.View, c *cnm.Change) {
	for _, sb := range withTaps(v, c) {
		c.AfterUnlock(func(ctx context.Context) {
			if f.WriteRules(ctx, sb.ID) != nil {
				f.core.Queue.Add(kind, sb.ID)
			}
		})
	}
}

// WriteRules installs the firewall table of a sandbox with a tap, and has the core keep it in place. It does nothing if the
// table is up to date, or if the sandbox is gone.
func (f *Feature) WriteRules(ctx context.Context, sandboxID string) error {
	err := f.core.Keep(ctx, core.Scope{Kind: kind, ID: sandboxID}, func(v *cnm.View) (core.Kept, error) {
		sb := v.Sandbox(sandboxID)
		if sb == nil {
			return core.Kept{}, nil
		}

		var table netstate.Guest
		table.DNSOverUDP, table.DNSOverTCP = f.dns.ServerAddresses(sandboxID)
		return core.InSandbox(sb, table), nil
	})
	if err != nil && f.core.Ended(ctx, sandboxID) {
		return nil
	}
	return err
}

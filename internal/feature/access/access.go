// Package access gives non-container clients access to container networks. A client is either the host, for its own
// processes, or a WireGuard peer such as a laptop. Each client gets a sandbox that acts as its gateway. The sandbox has
// an endpoint in each network that the client may reach, and forwards the client's connections with SNAT.
//
// The sandboxes are derived from Network.HostAccess and from the stored peers, and are re-created after a reboot.
package access

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/feature/attach"
	"github.com/docker/libnetwork/internal/feature/dns"
	"github.com/docker/libnetwork/internal/kernel/sys"
	"github.com/docker/libnetwork/internal/netstate"
)

// Options holds the feature's dependencies.
type Options struct {
	Core *core.Core
	Host sys.Host
	// Disk is this host's local store, and Node is this host's ID.
	Disk   cnm.Store
	Node   string
	Attach *attach.Feature
	DNS    *dns.Feature
}

// Feature maintains the sandboxes that route the host's own traffic, and that of WireGuard peers, into networks. It
// implements [cnm.Feature].
type Feature struct {
	Options

	changing sync.Mutex // held while access sandboxes or peers change; guards closed and unwatch
	closed   bool
	// unwatch stops watching for restarts of systemd-resolved. It is a no-op if no watch is running.
	unwatch func()
	// peers caches the stored peers; nil until they are first read.
	peers atomic.Pointer[[]storedPeer]
}

// Kinds of background work (core.Scope.Kind) that update host access and WireGuard peers.
const (
	kindHost  = "host access"
	kindPeers = "WireGuard peers"
)

// Values of core.Scope.Kind for an access sandbox's firewall rules and for its WireGuard configuration. [core.Core.Keep]
// writes both to the kernel, and restores them if another program changes them.
const (
	kindGateway = "the gateway of a client"
	kindKey     = "the key of a peer"
)

// New returns the feature, and registers it with the core's queue.
func New(options Options) *Feature {
	f := &Feature{Options: options, unwatch: func() {}}
	for kind, apply := range map[string]func(context.Context) error{kindHost: f.applyHost, kindPeers: f.applyPeers} {
		f.Core.Queue.Handle(kind, func(ctx context.Context, _ string) error {
			f.changing.Lock()
			defer f.changing.Unlock()
			if f.closed {
				return nil
			}
			return apply(ctx)
		})
	}
	return f
}

// Close deletes the stored list of WireGuard peers. After Close, this process creates no more sandboxes for peers or for
// host access.
func (f *Feature) Close(ctx context.Context) error {
	f.changing.Lock()
	defer f.changing.Unlock()
	f.closed = true
	f.unwatch()
	return f.save(ctx, nil)
}

// Hold blocks all changes to the sandboxes for host access and WireGuard peers until the returned function is called.
func (f *Feature) Hold() (release func()) {
	f.changing.Lock()
	return f.changing.Unlock
}

func kindOf(sb *cnm.Sandbox) string {
	if sb.Access.Kind == cnm.AccessHost {
		return kindHost
	}
	return kindPeers
}

// Follow queues an update of the sandboxes for host access and WireGuard peers, if the committed change turned host
// access on or off or affected one of those sandboxes.
func (f *Feature) Follow(_ context.Context, v *cnm.View, c *cnm.Change) {
	for _, p := range c.Networks {
		was, is := p.Was != nil && p.Was.HostAccess, p.Is != nil && p.Is.HostAccess
		if was != is && !c.LocalOnly {
			c.AfterUnlock(func(ctx context.Context) { f.Core.Queue.Wait(ctx, kindHost, "") })
		} else if was != is {
			f.Core.Queue.Add(kindHost, "")
		}
	}
	for _, p := range c.Sandboxes {
		if p.Is == nil && p.Was.Access.Kind != "" {
			f.Core.Queue.Add(kindOf(p.Was), "")
		}
	}
	if c.Repair && len(c.Applied) == 0 {
		return
	}
	for _, id := range c.SandboxIDs() {
		if sb := v.Sandbox(id); sb != nil && sb.Access.Kind != "" {
			f.Core.Queue.Add(kindOf(sb), "")
		}
	}
}

// client describes the desired state of an access sandbox, which routes traffic into container networks for the host's
// own processes or for a WireGuard peer.
type client struct {
	// name is the sandbox's container ID.
	name     string
	access   cnm.Access
	endpoint cnm.Endpoint
	networks []*cnm.Network
}

// sandboxes returns the access sandboxes of a kind, by name.
func (f *Feature) sandboxes(kind cnm.AccessKind) map[string]*cnm.Sandbox {
	out := make(map[string]*cnm.Sandbox)
	for _, sb := range f.Core.View().Sandboxes() {
		if sb.Access.Kind == kind {
			out[sb.ContainerID] = sb
		}
	}
	return out
}

func (f *Feature) deleteSandbox(ctx context.Context, sb *cnm.Sandbox) error {
	if sb == nil {
		return nil
	}
	if err := f.Core.DeleteSandbox(ctx, sb.ID); !errors.Is(err, cnm.NotFound) {
		return err
	}
	return nil
}

// connect creates a client's access sandbox if it is missing. It joins the sandbox to the client's networks, and
// disconnects it from all others. A failure on one network does not affect the other networks. The sandbox's firewall
// rules are installed before the first join, because a new namespace may inherit enabled IP forwarding from the host.
func (f *Feature) connect(ctx context.Context, c client) (sb *cnm.Sandbox, err error) {
	if sb = f.sandboxes(c.access.Kind)[c.name]; sb == nil {
		if sb, err = f.Attach.DraftSandbox(ctx, cnm.Sandbox{ContainerID: c.name, Access: c.access}); err == nil {
			err = f.Core.CreateSandbox(ctx, sb)
		}
		if err != nil {
			return nil, cnm.Wrap(fmt.Sprintf("create the sandbox of %q", c.name), err)
		}
	}
	if err := f.setFirewall(ctx, sb, c.networks); err != nil {
		return sb, err
	}
	missing := slices.Clone(c.networks)
	for _, ep := range f.Core.View().Members(sb.ID) {
		if i := slices.IndexFunc(missing, func(n *cnm.Network) bool { return n.ID == ep.NetworkID }); i >= 0 {
			missing = slices.Delete(missing, i, i+1)
		} else if deleted := f.Core.DeleteEndpoint(ctx, ep, true); !errors.Is(deleted, cnm.NotFound) {
			err = errors.Join(err, deleted)
		}
	}
	var errs []error
	for _, n := range missing {
		errs = append(errs, cnm.Wrap(fmt.Sprintf("network %q", n.Name), f.join(ctx, sb, n, c.endpoint)))
	}
	if len(missing) > 0 { // the first endpoint starts the DNS server, so the rules need its addresses
		errs = append(errs, f.setFirewall(ctx, sb, c.networks))
	}
	return sb, errors.Join(append(errs, err)...)
}

func (f *Feature) join(ctx context.Context, sb *cnm.Sandbox, n *cnm.Network, draft cnm.Endpoint) error {
	draft.NetworkID = n.ID
	ep, err := core.DraftEndpoint(draft)
	if err != nil {
		return err
	}
	return f.Core.Join(ctx, core.Attachment{Endpoint: ep, NewEndpoint: true, Sandbox: sb})
}

func (f *Feature) setFirewall(ctx context.Context, sb *cnm.Sandbox, networks []*cnm.Network) error {
	four, _ := gatewayOf(sb.Access)
	want := netstate.Gateway{Link: clientLink(sb), Address: four.Addr(), Subnets: subnetsOf(networks...)}
	for _, n := range networks {
		// Block the client's traffic to the host's own addresses in the network. No policy protects those addresses, so
		// the client could otherwise reach host processes and other networks' published ports.
		want.Except = append(want.Except, n.HostAddresses()...)
	}
	want.DNSOverUDP, want.DNSOverTCP = f.DNS.ServerAddresses(sb.ID)
	kept := core.InSandbox(sb, want)
	kept.Restore = func(ctx context.Context) error { // restoring the rules also restores the client's link and WireGuard peer
		err := f.Core.RepairSome(ctx, &core.Repair{}, nil, []*cnm.Sandbox{sb})
		f.Core.Queue.Wait(ctx, kindOf(sb), "")
		return err
	}
	return f.Core.Keep(ctx, core.Scope{Kind: kindGateway, ID: sb.ID}, func(*cnm.View) (core.Kept, error) { return kept, nil })
}

func subnetsOf(networks ...*cnm.Network) (out []netip.Prefix) {
	for _, n := range networks {
		for _, subnet := range slices.Concat(n.Subnets4, n.Subnets6) {
			out = append(out, subnet.Pool.Prefix)
		}
	}
	return out
}

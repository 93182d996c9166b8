package cni

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"os"
	"time"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/netns"
	"github.com/docker/libnetwork/internal/util/backoff"
	"github.com/docker/libnetwork/internal/util/undo"
)

// A daemon may be busy with what is in the way, without there being anything to be seen: it makes a
// network whose name is taken already, or takes back what it was making for an ADD that was killed.
const (
	longestCreation = 2 * time.Second
	longestEnding   = 500 * time.Millisecond
	firstPause      = 5 * time.Millisecond
	longestPause    = 100 * time.Millisecond
)

// patience waits for a daemon, longer each time.
type patience struct {
	end   time.Time
	pause backoff.Backoff
}

func (b *backend) patience(longest time.Duration) *patience {
	if b.own != nil {
		longest = 0 // no other process uses the engine
	}
	return &patience{time.Now().Add(longest), backoff.Backoff{First: firstPause, Max: longestPause}}
}

// wait returns false when there is no more to wait for.
func (p *patience) wait(ctx context.Context) bool {
	return !time.Now().After(p.end) && p.pause.Wait(ctx) == nil
}

// add asks for what is usual, in one request: the network is as this configuration made it,
// and the container has no other attachment. It looks at what there is only if that is refused.
func (b *backend) add(ctx context.Context) (httpapi.Endpoint, error) {
	made, err := b.attach(ctx, b.conf.network.Name, b.conf.network.labels(), nil)
	if !errors.Is(err, cnm.NotFound) && !errors.Is(err, cnm.Exists) && !errors.Is(err, cnm.Internal) {
		return made, err
	}
	for patience := b.patience(longestEnding); ; {
		again := false
		if made, again, err = b.tryAdd(ctx, err); !again || !patience.wait(ctx) {
			return made, err
		}
	}
}

// tryAdd looks at what there is after an attachment was refused, and says to try again if what it saw
// has gone meanwhile, or is going. It takes a network back that it has made for an attachment that
// then fails.
func (b *backend) tryAdd(ctx context.Context, refused error) (made httpapi.Endpoint, again bool, err error) {
	id, fresh, release, err := b.network(ctx)
	if err != nil {
		return made, false, err
	}
	defer release()
	var u undo.Stack
	defer u.OnError(ctx, &err)
	if fresh {
		u.Push("delete the network", func(ctx context.Context) error {
			if err := b.deleteNetwork(ctx, id); !errors.Is(err, cnm.Forbidden) { // another container has come to it
				return ignoreGone(err)
			}
			return nil
		})
	} else if b.own != nil && !b.repaired && !errors.Is(refused, cnm.Exists) {
		// The network is there, so the machine is not as it was made: its bridge was deleted, or
		// the packet filter flushed.
		b.repairOwn(ctx, "after its state changed")
	}
	sb, err := b.dropStale(ctx)
	if err != nil {
		return made, false, err
	}
	made, err = b.attach(ctx, id, nil, sb)
	return made, errors.Is(err, cnm.NotFound) || sb == nil && errors.Is(err, cnm.Exists), err
}

// attach connects the sandbox, and makes it if the container has none, if the network has
// the labels.
func (b *backend) attach(ctx context.Context, network string, labels map[string]string, sb *httpapi.Sandbox) (made httpapi.Endpoint, err error) {
	a := &b.conf.attachment
	want := httpapi.NetworkConnect{EndpointCreate: a.endpointCreate(), NetworkLabels: labels}
	want.DisableResolution = b.own != nil // no DNS server is left when the process has ended
	switch {
	case sb == nil:
		want.Sandbox = b.sandboxCreate()
	case sb.Key != a.netns && !sameNamespace(sb.Key, a.netns):
		return made, badEnvironment("CNI_NETNS %q: the container %q is attached with another namespace, %q", a.netns, a.container, sb.Key)
	default:
		want.Container = sb.ID
	}
	if a.podman != "" {
		a.forPodman(&want, sb)
	}
	return b.connect(ctx, network, want)
}

// sandboxCreate makes the daemon's DNS server ask the servers that the configuration names.
func (b *backend) sandboxCreate() *httpapi.SandboxCreate {
	out := &httpapi.SandboxCreate{ContainerID: b.conf.attachment.container, Namespace: b.conf.attachment.netns}
	if b.own == nil {
		wanted := b.conf.nameResolution()
		out.DNS, out.DNSSearch, out.DNSOptions = wanted.Nameservers, wanted.Search, wanted.Options
	}
	return out
}

func (a *attachment) endpointCreate() httpapi.EndpointCreate {
	options := map[string]string{optInterface: a.ifname}
	maps.Copy(options, a.limits)
	labels := map[string]string{labelContainer: a.container, labelInterface: a.ifname}
	if a.chained {
		labels[cnm.LabelFullPath] = "true"
	}
	// The name is made of ids, and too long for DNS with most runtimes: an address is to be called by an alias.
	return httpapi.EndpointCreate{
		Anonymous: true, Name: a.key().endpointName(), MyAliases: a.aliases, IPv4: a.ipv4, IPv6: a.ipv6, MAC: a.mac, MACFromIP: true,
		DriverOpts: options, Labels: labels, Ports: a.ports,
	}
}

func errAttached(a *attachment, network string) error {
	return cnm.E("", cnm.Exists, fmt.Errorf("container %q already has interface %q in network %q; run DEL first", a.container, a.ifname, network))
}

// dropStale deletes what an ADD that was killed, or a container that ended without a DEL, has left in
// the way. It returns the container's sandbox, or nil. An attachment that lives is an error.
func (b *backend) dropStale(ctx context.Context) (*httpapi.Sandbox, error) {
	a := &b.conf.attachment
	sb, err := b.sandbox(ctx, a.container)
	if err != nil {
		return nil, err
	}
	if sb != nil {
		gone, err := b.dropDead(ctx, sb)
		if err != nil {
			return nil, err
		}
		if gone {
			sb = nil
		}
	}
	ep, err := b.endpoint(ctx, a.key())
	if err != nil || ep == nil {
		return sb, err
	}
	if ep.SandboxID != "" {
		return nil, errAttached(a, ep.Network)
	}
	// It may join just now, by another ADD: only what has not is in the way.
	if err = ignoreGone(b.deleteEndpoint(ctx, ep.ID, nil)); errors.Is(err, cnm.Forbidden) {
		return nil, errAttached(a, ep.Network)
	}
	return sb, err
}

// dropDead deletes a sandbox whose namespace is gone, and reports whether it was.
func (b *backend) dropDead(ctx context.Context, sb *httpapi.Sandbox) (gone bool, _ error) {
	if alive, err := netns.Same(sb.Key, sb.NamespaceIdentity); alive || err != nil {
		return false, err
	}
	return true, ignoreGone(b.deleteSandbox(ctx, sb.ID))
}

func sameNamespace(one, other string) bool {
	first, err := os.Stat(one)
	if err != nil {
		return false
	}
	second, err := os.Stat(other)
	return err == nil && os.SameFile(first, second)
}

// sandbox returns that of a container, or nil.
func (b *backend) sandbox(ctx context.Context, container string) (*httpapi.Sandbox, error) {
	found, err := b.listSandboxes(ctx, url.Values{"container-id": {container}})
	if err != nil || len(found) == 0 {
		return nil, err
	}
	return &found[0], nil
}

// endpoint returns an attachment, or nil.
func (b *backend) endpoint(ctx context.Context, k key) (*httpapi.Endpoint, error) {
	found, err := b.listEndpoints(ctx, labelContainer+"="+k.container, labelInterface+"="+k.ifname)
	if err != nil || len(found) == 0 {
		return nil, err
	}
	return &found[0], nil
}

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

// Timeouts and retry delays for waiting on the daemon. The daemon may still be busy on behalf of another plugin call:
// it may be creating the same network, or rolling back an ADD that was killed.
const (
	maxCreation = 2 * time.Second
	maxEnding   = 500 * time.Millisecond
	firstPause  = 5 * time.Millisecond
	maxPause    = 100 * time.Millisecond
)

// retryWait is an exponential backoff with a deadline, for waiting on a daemon.
type retryWait struct {
	end   time.Time
	pause backoff.Backoff
}

func (b *backend) patience(longest time.Duration) *retryWait {
	if b.own != nil {
		longest = 0 // no other process uses the in-process engine, so there is nothing to wait for
	}
	return &retryWait{time.Now().Add(longest), backoff.Backoff{First: firstPause, Max: maxPause}}
}

// wait sleeps before the next attempt. It returns false once the deadline has passed or ctx is done.
func (p *retryWait) wait(ctx context.Context) bool {
	return !time.Now().After(p.end) && p.pause.Wait(ctx) == nil
}

// add attaches the container. It first tries a single request, which succeeds in the common case: the network exists
// with this configuration, and the container has no other attachment. Only if that request fails does it inspect the
// current state.
func (b *backend) add(ctx context.Context) (httpapi.Endpoint, error) {
	made, err := b.attach(ctx, b.conf.network.Name, b.conf.network.labels(), nil)
	if !errors.Is(err, cnm.NotFound) && !errors.Is(err, cnm.Exists) && !errors.Is(err, cnm.Internal) {
		return made, err
	}
	for patience := b.patience(maxEnding); ; {
		again := false
		if made, again, err = b.tryAdd(ctx, err); !again || !patience.wait(ctx) {
			return made, err
		}
	}
}

// tryAdd makes another attempt to attach the container, after an attempt that failed with the error in the "refused"
// parameter. It first creates the network if needed, and removes stale state.
//
// If this attempt fails too, tryAdd deletes any network that it created. The "again" result is then true if a
// concurrent change caused the failure, so that a further attempt is worthwhile.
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
			if err := b.deleteNetwork(ctx, id); !errors.Is(err, cnm.Forbidden) { // Forbidden means that another container has joined the network
				return ignoreGone(err)
			}
			return nil
		})
	} else if b.own != nil && !b.repaired && !errors.Is(refused, cnm.Exists) {
		// The network's record exists but attaching failed, so the kernel state must have changed: for example, the
		// bridge was deleted or the firewall flushed.
		b.repairOwn(ctx, "after its state changed")
	}
	sb, err := b.dropStale(ctx)
	if err != nil {
		return made, false, err
	}
	made, err = b.attach(ctx, id, nil, sb)
	if errors.Is(err, cnm.Exists) && b.forgetDead(ctx) == nil { // a container that ended without a DEL may have had the port or address
		made, err = b.attach(ctx, id, nil, sb)
	}
	return made, errors.Is(err, cnm.NotFound) || (sb == nil && errors.Is(err, cnm.Exists)), err
}

// attach connects the container to a network, provided that the network has the given labels. It creates the sandbox if
// sb is nil.
func (b *backend) attach(ctx context.Context, network string, labels map[string]string, sb *httpapi.Sandbox) (made httpapi.Endpoint, err error) {
	a := &b.conf.attachment
	want := httpapi.NetworkConnect{EndpointCreate: a.endpointCreate(), NetworkLabels: labels}
	want.DisableResolution = b.own != nil // without a daemon, the DNS server would stop when this process exits
	switch {
	case sb == nil:
		want.Sandbox = b.sandboxCreate()
	case sb.Key != a.netns && !sameNamespace(sb.Key, a.netns):
		return made, badEnvironment("CNI_NETNS %q: the container %q is attached with another namespace, %q", a.netns, a.container, sb.Key)
	default:
		want.Container = sb.ID
	}
	if a.podman != "" {
		a.forPodman(&b.conf.network, &want, sb)
	}
	return b.connect(ctx, network, want)
}

// sandboxCreate returns the request for the container's sandbox. With a daemon, it passes on the configuration's DNS
// settings.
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
	if a.name != "" {
		labels[cnm.LabelCNIName] = a.name
	}
	if a.chained {
		labels[cnm.LabelFullPath] = "true"
	}
	// Make the endpoint anonymous, so that DNS resolves only its aliases. Its name is built from IDs, and with most
	// runtimes is too long for DNS.
	return httpapi.EndpointCreate{
		Anonymous: true, Name: a.key().endpointName(), MyAliases: a.aliases, IPv4: a.ipv4, IPv6: a.ipv6, MAC: a.mac, MACFromIP: true,
		DriverOpts: options, Labels: labels, Ports: a.ports,
	}
}

func errAttached(a *attachment, network string) error {
	return cnm.E("", cnm.Exists, fmt.Errorf("container %q already has interface %q in network %q; run DEL first", a.container, a.ifname, network))
}

// dropStale deletes the leftovers of a killed ADD, or of a container that ended without a DEL. It returns the
// container's sandbox, or nil if it has none. It returns an error if the attachment already exists and is still in use.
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
	// Another ADD may be joining this endpoint right now, in which case the deletion is refused.
	if err = ignoreGone(b.deleteEndpoint(ctx, ep.ID, nil)); errors.Is(err, cnm.Forbidden) {
		return nil, errAttached(a, ep.Network)
	}
	return sb, err
}

// dropDead deletes a sandbox if its network namespace no longer exists, and reports whether the namespace was gone.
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

// sandbox returns a container's sandbox, or nil.
func (b *backend) sandbox(ctx context.Context, container string) (*httpapi.Sandbox, error) {
	found, err := b.listSandboxes(ctx, url.Values{"container-id": {container}})
	if err != nil || len(found) == 0 {
		return nil, err
	}
	return &found[0], nil
}

// endpoint returns the endpoint of an attachment, or nil.
func (b *backend) endpoint(ctx context.Context, k key) (*httpapi.Endpoint, error) {
	found, err := b.listEndpoints(ctx, labelContainer+"="+k.container, labelInterface+"="+k.ifname)
	if err != nil || len(found) == 0 {
		return nil, err
	}
	return &found[0], nil
}

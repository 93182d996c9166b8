// Package announce keeps neighbour caches current with gratuitous ARP and unsolicited neighbour advertisements. When a
// container joins a network, its addresses are announced from the container's namespace.
//
// Two kinds of container are handled differently: those on other hosts, and those whose namespace a runtime manages.
// Their IP addresses are announced on the local bridge instead, and only when an IP address has moved to a different
// MAC address.
package announce

import (
	"context"
	"log/slog"
	"strconv"
	"sync"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/sys"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/util/undo"
)

// Network options that configure announcements. The network's driver has already validated them.
const (
	optCount    = "com.docker.network.advertise_addr_nmsgs"
	optInterval = "com.docker.network.advertise_addr_ms"
)

// Settings holds the default number of announcements per address, and the interval between them. Network options
// override them.
type Settings struct {
	Count    int
	Interval time.Duration
}

// Feature sends gratuitous ARP and unsolicited neighbour advertisements. It implements [cnm.Feature].
type Feature struct {
	container sys.Container
	settings  Settings
	log       *slog.Logger
	// run starts a background goroutine, whose context is cancelled when the engine closes.
	run func(func(context.Context))

	mu sync.Mutex // guards what follows
	// repeats holds, by endpoint ID, the channel whose closing ends the endpoint's repeated announcements.
	repeats map[string]chan struct{}
	// histories holds the last known MAC address of each IP address, by network ID.
	histories map[string]*history
}

// New returns the feature. The run callback must start a goroutine whose context is cancelled when the engine closes.
func New(container sys.Container, settings Settings, run func(func(context.Context)), log *slog.Logger) *Feature {
	return &Feature{
		container: container, settings: settings, run: run, log: log,
		repeats: make(map[string]chan struct{}), histories: make(map[string]*history),
	}
}

// Reserve does nothing: announcements need no resources.
func (*Feature) Reserve(context.Context, *undo.Stack, *cnm.View, *cnm.Change) error { return nil }

// Parts returns nothing: announcements need no kernel state.
func (*Feature) Parts(*cnm.View, *cnm.Change) ([]netstate.Part, error) { return nil, nil }

// Follow announces the addresses of endpoints that joined a sandbox or changed their address, and stops announcing for
// endpoints that left.
func (f *Feature) Follow(ctx context.Context, v *cnm.View, c *cnm.Change) {
	f.announceReused(ctx, v, c)

	// A sandbox whose runtime has just provided its namespace announces all its endpoints.
	announced := make(map[string]bool)
	for _, p := range c.Sandboxes {
		gotNamespace := p.Was != nil && p.Is != nil && p.Was.Namespace.Kind == cnm.Awaited && p.Is.Namespace.Entered()
		if gotNamespace {
			announced[p.Is.ID] = true
			for _, ep := range v.Members(p.Is.ID) {
				f.start(ctx, v, ep)
			}
		}
	}

	for _, p := range c.Endpoints {
		if cnm.Leaves(p) {
			f.stop(p.Was.ID)
		}
		editedInSandbox := p.Was != nil && p.Is != nil && p.Is.SandboxID != ""
		addressChanged := editedInSandbox && p.Was.IPv4 != p.Is.IPv4 && !c.Repair
		if (cnm.Joins(p) || addressChanged) && !announced[p.Is.SandboxID] {
			f.start(ctx, v, p.Is)
		}
	}
}

// stop ends the repeated announcements of the endpoint with the given ID.
func (f *Feature) stop(id string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if stopped := f.repeats[id]; stopped != nil {
		close(stopped)
		delete(f.repeats, id)
	}
}

// start announces an endpoint's addresses once before it returns, because the process may exit right after the join. It
// repeats the announcement in the background.
func (f *Feature) start(ctx context.Context, v *cnm.View, ep *cnm.Endpoint) {
	sb := v.Sandbox(ep.SandboxID)
	settings := f.settingsOf(v.Network(ep.NetworkID))
	managesInterface := sb != nil && sb.Namespace.Entered() && ep.Interface != ""
	if !managesInterface || len(cnm.Addresses(ep)) == 0 || settings.Count <= 0 {
		return
	}

	f.stop(ep.ID)
	f.send(ctx, sb, ep)

	stopped := make(chan struct{})
	f.mu.Lock()
	f.repeats[ep.ID] = stopped
	f.mu.Unlock()

	f.run(func(ctx context.Context) {
		for range settings.Count - 1 {
			select {
			case <-ctx.Done():
				return
			case <-stopped:
				return
			case <-time.After(settings.Interval):
				f.send(ctx, sb, ep)
			}
		}
	})
}

// send announces an endpoint's addresses once, with the MAC address that its interface has.
func (f *Feature) send(ctx context.Context, sb *cnm.Sandbox, ep *cnm.Endpoint) {
	err := f.container.Announce(ctx, sb.Namespace.Path, ep.Interface, cnm.Addresses(ep))
	if err != nil && ctx.Err() == nil {
		// Not worth a warning: the container may be gone, and neighbours will learn the addresses anyway.
		f.log.Debug("announce addresses", "namespace", sb.Namespace.Path, "link", ep.Interface, "error", err)
	}
}

// settingsOf returns the default settings, overridden by the network's options.
func (f *Feature) settingsOf(n *cnm.Network) Settings {
	settings := f.settings
	if n == nil {
		return settings
	}
	if count, err := strconv.Atoi(n.Options[optCount]); err == nil {
		settings.Count = count
	}
	if ms, err := strconv.Atoi(n.Options[optInterval]); err == nil {
		settings.Interval = time.Duration(ms) * time.Millisecond
	}
	return settings
}

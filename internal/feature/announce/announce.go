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
	// AtOnce sends a single announcement before the operation returns, for processes that exit right afterwards.
	AtOnce bool
}

// Feature sends gratuitous ARP and unsolicited neighbour advertisements. It implements [cnm.Feature].
type Feature struct {
	container sys.Container
	settings  Settings
	log       *slog.Logger
	// run starts a background goroutine, whose context is cancelled when the engine closes.
	run func(func(context.Context))

	mu    sync.Mutex // guards what follows
	quiet map[string]context.CancelFunc
	// histories holds the last known MAC address of each IP address, by network ID.
	histories map[string]*history
}

// New returns the feature. The run callback must start a goroutine whose context is cancelled when the engine closes.
func New(container sys.Container, settings Settings, run func(func(context.Context)), log *slog.Logger) *Feature {
	return &Feature{
		container: container, settings: settings, run: run, log: log,
		quiet: make(map[string]context.CancelFunc), histories: make(map[string]*history),
	}
}

// Reserve does nothing: announcements need no resources.
func (*Feature) Reserve(context.Context, *undo.Stack, *cnm.View, *cnm.Change) error { return nil }

// Parts returns nothing: announcements need no kernel state.
func (*Feature) Parts(*cnm.View, *cnm.Change) ([]netstate.Part, error) { return nil, nil }

// Follow announces the addresses of endpoints that joined a sandbox or changed their address, and stops announcing for
// endpoints that left.
func (f *Feature) Follow(ctx context.Context, v *cnm.View, c *cnm.Change) {
	if !f.settings.AtOnce { // a short-lived process does not know which MAC an IP address had before
		f.announceReused(ctx, v, c)
	}
	ready := make(map[string]bool)
	for _, p := range c.Sandboxes {
		if p.Was != nil && p.Is != nil && p.Was.Namespace.Kind == cnm.Awaited && p.Is.Namespace.Entered() {
			ready[p.Is.ID] = true
			for _, ep := range v.Members(p.Is.ID) {
				f.start(ctx, v, ep)
			}
		}
	}
	for _, p := range c.Endpoints {
		if cnm.Leaves(p) {
			f.stop(p.Was.ID)
		}
		moved := p.Was != nil && p.Is != nil && p.Is.SandboxID != "" && p.Was.IPv4 != p.Is.IPv4 && !c.Repair
		if (cnm.Joins(p) || moved) && !ready[p.Is.SandboxID] {
			f.start(ctx, v, p.Is)
		}
	}
}

func (f *Feature) stop(id string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if cancel := f.quiet[id]; cancel != nil {
		cancel()
		delete(f.quiet, id)
	}
}

// start announces an endpoint's addresses several times, in the background.
func (f *Feature) start(ctx context.Context, v *cnm.View, ep *cnm.Endpoint) {
	sb, addresses, settings := v.Sandbox(ep.SandboxID), cnm.Addresses(ep), f.settingsOf(v.Network(ep.NetworkID))
	if sb == nil || !sb.Namespace.Entered() || len(addresses) == 0 || ep.Interface == "" || ep.MAC.IsZero() || settings.Count == 0 {
		return
	}
	announce := func(ctx context.Context) bool {
		err := f.container.Announce(ctx, sb.Namespace.Path, ep.Interface, addresses)
		if err != nil && ctx.Err() == nil {
			// Not worth a warning: the container may be gone, and neighbours will learn the addresses anyway.
			f.log.Debug("announce addresses", "namespace", sb.Namespace.Path, "link", ep.Interface, "error", err)
		}
		return err == nil
	}
	if settings.AtOnce {
		announce(ctx)
		return
	}
	f.stop(ep.ID)
	f.run(func(ctx context.Context) {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		f.mu.Lock()
		f.quiet[ep.ID] = cancel
		f.mu.Unlock()
		ticker := time.NewTicker(settings.Interval)
		defer ticker.Stop()
		for i := 1; announce(ctx) && i < settings.Count; i++ {
			select {
			case <-ctx.Done():
				return
			case <-ticker.C:
			}
		}
	})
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

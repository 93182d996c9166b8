package runtimes

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"net/netip"
	"net/url"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/docker/libnetwork/engine"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/runtimes/docker/server"
	"github.com/docker/libnetwork/internal/util/backoff"
)

// A name can exist both on a cluster network and on one of Docker's own networks. To answer as Docker would, the DNS
// server needs the order of a container's networks, and the names on Docker's. It cannot ask Docker's DNS server, which
// would forward every name that it lacks to the upstream servers.

const (
	// surveyTime is how long the first report waits for containers that are still starting.
	surveyTime = 2 * time.Second
	// surveyRequests is how many containers are inspected at a time for that report.
	surveyRequests = 32
)

// defaultBridge is the name of Docker's default network, on which it resolves no names.
const defaultBridge = "bridge"

// attached holds the fields of GET /containers/ID/json that give a container's networks and names.
type attached struct {
	Name            string
	State           struct{ Running bool }
	NetworkSettings struct {
		SandboxKey string
		Networks   map[string]placement
	}
}

// placement is a container's endpoint on one network.
type placement struct {
	NetworkID, EndpointID        string
	Aliases, DNSNames            []string
	GwPriority                   int
	IPAddress, GlobalIPv6Address netip.Addr
	Gateway, IPv6Gateway         netip.Addr
	// internal and gateways are derived from the network; see [networkWatcher.read].
	internal bool
	gateways int
}

func valid(addresses ...netip.Addr) []netip.Addr {
	return slices.DeleteFunc(addresses, func(a netip.Addr) bool { return !a.IsValid() })
}

// ranked returns the names of a container's networks in the order in which Docker searches them for a name: by
// gateway priority, internal networks last, then by the number of IP families that have a gateway, then by name.
func (c attached) ranked() []string {
	all := c.NetworkSettings.Networks
	return slices.SortedFunc(maps.Keys(all), func(x, y string) int {
		a, b := all[x], all[y]
		if a.GwPriority == b.GwPriority && a.internal != b.internal {
			return map[bool]int{false: -1, true: 1}[a.internal]
		}
		return cmp.Or(cmp.Compare(b.GwPriority, a.GwPriority), cmp.Compare(b.gateways, a.gateways), strings.Compare(x, y))
	})
}

// networkWatcher follows the networks of all of Docker's containers, for as long as one event stream lasts.
type networkWatcher struct {
	Options
	group sync.WaitGroup

	mu sync.Mutex
	// containers holds the running containers, by ID.
	containers map[string]attached
	// stale has an entry for each container that is being inspected; true if it has changed meanwhile.
	stale map[string]bool
}

// FollowNetworks tells the DNS server about the networks of Docker's containers, until ctx is done. It does not contact
// Docker before a container uses the plugin.
func FollowNetworks(ctx context.Context, o Options) {
	if o.Plugin == "" {
		return
	}
	wanted := func() bool {
		return ctx.Err() == nil && slices.ContainsFunc(o.Engine.View().Sandboxes(), func(sb *cnm.Sandbox) bool { return sb.Labels[server.LabelPlugin] == o.Plugin && lives(sb) })
	}
	follow := func() {
		for wanted() {
			w := &networkWatcher{Options: o, containers: make(map[string]attached), stale: make(map[string]bool)}
			w.watch(ctx)
			if wanted() {
				_ = backoff.Sleep(ctx, maxPause)
			}
		}
	}
	follow()
	for event := range o.Engine.Events(ctx, 0) {
		if event.Action == engine.EventJoin || event.Action == engine.EventMissed {
			follow()
		}
	}
}

// watch returns when Docker's event stream ends. What it has published stays in effect.
func (w *networkWatcher) watch(ctx context.Context) {
	ctx, cancel := context.WithCancel(ctx)
	defer w.group.Wait()
	defer cancel()
	changed := func(id string) { w.wake(ctx, id) }
	subscribed := func() {
		if err := w.survey(ctx); err != nil {
			w.Log.Debug("list Docker's containers", "error", err)
			cancel()
		}
	}
	_ = api(w.Docker).events(ctx, listener{subscribed: subscribed, changed: changed, removed: changed}) // Follow reports a runtime that does not answer
}

// survey inspects all containers, and then publishes them together, so that no container's networks appear without the
// names on them. It includes stopped containers, because Docker lists a starting one as stopped.
func (w *networkWatcher) survey(running context.Context) error {
	all, err := get[[]listed](running, api(w.Docker), "/containers/json?all=1")
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(running, surveyTime)
	defer cancel()
	found, errs := make([]attached, len(all)), make([]error, len(all))
	var group sync.WaitGroup
	requests := make(chan struct{}, surveyRequests)
	for i, c := range all {
		requests <- struct{}{}
		group.Go(func() {
			found[i], errs[i] = w.read(ctx, c.ID)
			<-requests
		})
	}
	group.Wait()
	for i, c := range all {
		if errs[i] == nil && found[i].State.Running {
			w.containers[c.ID] = found[i]
		}
	}
	w.publish()
	for i, c := range all {
		if errs[i] != nil {
			w.wake(running, c.ID)
		}
	}
	return nil
}

// read inspects a container and its networks. A container that no longer exists is returned as not running.
func (w *networkWatcher) read(ctx context.Context, id string) (attached, error) {
	c, err := get[attached](ctx, api(w.Docker), "/containers/"+url.PathEscape(id)+"/json")
	if errors.Is(err, errNotFound) || err == nil && !c.State.Running {
		return attached{}, nil
	}
	if err != nil || len(c.NetworkSettings.Networks) < 2 {
		return c, err
	}
	for name, p := range c.NetworkSettings.Networks {
		n, err := get[struct {
			Driver   string
			Internal bool
		}](ctx, api(w.Docker), "/networks/"+url.PathEscape(p.NetworkID))
		switch p.internal = n.Internal; {
		case err != nil && !errors.Is(err, errNotFound):
			return c, err
		case n.Internal:
		case n.Driver == w.Plugin: // an overlay network gets its gateways from docker_gwbridge, and ranks like a bridge network
			p.gateways = len(valid(p.IPAddress, p.GlobalIPv6Address))
		default:
			p.gateways = len(valid(p.Gateway, p.IPv6Gateway))
		}
		c.NetworkSettings.Networks[name] = p
	}
	return c, nil
}

// wake inspects a container in a goroutine of its own, because Docker does not answer while that container starts.
func (w *networkWatcher) wake(ctx context.Context, id string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	_, busy := w.stale[id]
	w.stale[id] = busy
	if busy {
		return
	}
	w.group.Go(func() {
		for retry := (backoff.Backoff{First: firstPause, Max: maxPause}); ctx.Err() == nil; {
			c, err := w.read(ctx, id)
			if err != nil {
				_ = backoff.Sleep(ctx, retry.Next())
			} else if w.note(id, c) {
				return
			}
		}
	})
}

// note publishes the result of an inspection, and reports whether it is up to date.
func (w *networkWatcher) note(id string, c attached) (current bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !reflect.DeepEqual(w.containers[id], c) {
		w.containers[id] = c
		if !c.State.Running {
			delete(w.containers, id)
		}
		w.publish()
	}
	if current, w.stale[id] = !w.stale[id], false; current {
		delete(w.stale, id)
	}
	return current
}

func (w *networkWatcher) publish() {
	out := cnm.DockerNetworks{Order: make(map[string][]cnm.DockerEndpoint), Members: make(map[string]cnm.Names)}
	for _, c := range w.containers {
		var order []cnm.DockerEndpoint
		for _, network := range c.ranked() {
			p := c.NetworkSettings.Networks[network]
			if network == defaultBridge {
				continue
			}
			order = append(order, cnm.DockerEndpoint{Network: network, ID: p.EndpointID})
			names := slices.Concat([]string{strings.TrimPrefix(c.Name, "/")}, p.Aliases, p.DNSNames)
			out.Members[network] = append(out.Members[network], cnm.Named{Names: names, Addresses: valid(p.IPAddress, p.GlobalIPv6Address)})
		}
		if key := c.NetworkSettings.SandboxKey; key != "" {
			out.Order[key] = order
		}
	}
	w.Engine.Inside().Naming.SetDockerNetworks(out)
}

// Package hostdiscovery reports nodes that join and leave a cluster. It exists for compatibility with the legacy
// libnetwork API; a controller does this itself when it is given config.OptionDiscoveryWatcher.
package hostdiscovery

import (
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"sync"

	"github.com/docker/libnetwork/config"
)

// JoinCallback is called with the addresses of nodes that have joined.
type JoinCallback func(entries []net.IP)

// ActiveCallback is called each time the watcher reports the nodes, before the join and leave callbacks.
type ActiveCallback func()

// LeaveCallback is called with the addresses of nodes that have left.
type LeaveCallback func(entries []net.IP)

// HostDiscovery watches the nodes of a cluster. NewHostDiscovery returns one.
type HostDiscovery interface {
	// Watch starts watching in the background. It can be called only once.
	Watch(activeCallback ActiveCallback, joinCallback JoinCallback, leaveCallback LeaveCallback) error
	// StopDiscovery stops watching. It returns an error if no watch is running.
	StopDiscovery() error
	// Fetch returns the addresses of the current nodes.
	Fetch() []net.IP
}

type discovery struct {
	watcher config.Watcher

	mu    sync.Mutex    // guards what follows
	stop  chan struct{} // nil while no watch is running
	began bool
	nodes []netip.Addr // sorted
}

// NewHostDiscovery returns a HostDiscovery that reads from watcher. It ignores nodes that are listed by host name
// rather than by IP address.
func NewHostDiscovery(watcher config.Watcher) HostDiscovery { return &discovery{watcher: watcher} }

func (d *discovery) Watch(active ActiveCallback, join JoinCallback, leave LeaveCallback) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.began {
		return errors.New("watch the nodes of the cluster: they have been watched already; make a new HostDiscovery")
	}
	stop := make(chan struct{})
	d.began, d.stop = true, stop
	lists, failures := d.watcher.Watch(stop)
	go func() {
		for {
			select {
			case <-stop:
				return
			case err, ok := <-failures:
				if !ok {
					failures = nil // the channel is closed; setting it to nil disables this select case
				} else if err != nil {
					slog.Warn("watch the nodes of the cluster", "error", err)
				}
			case list, ok := <-lists:
				if !ok {
					return
				}
				var hosts []string
				for _, entry := range list {
					hosts = append(hosts, entry.Host)
				}
				joined, left := d.update(hosts)
				active()
				if len(joined) > 0 {
					join(joined)
				}
				if len(left) > 0 {
					leave(left)
				}
			}
		}
	}()
	return nil
}

// update replaces the list of nodes, and returns those that joined and left.
func (d *discovery) update(hosts []string) (joined, left []net.IP) {
	var nodes []netip.Addr
	for _, host := range hosts {
		if address, err := netip.ParseAddr(host); err == nil {
			nodes = append(nodes, address.Unmap())
		}
	}
	slices.SortFunc(nodes, netip.Addr.Compare)
	nodes = slices.Compact(nodes)
	d.mu.Lock()
	defer d.mu.Unlock()
	joined, left = without(nodes, d.nodes), without(d.nodes, nodes)
	d.nodes = nodes
	return joined, left
}

// without returns the addresses that are in the first list but not in the second, converted to net.IP.
func without(all, others []netip.Addr) (out []net.IP) {
	for _, address := range all {
		if !slices.Contains(others, address) {
			out = append(out, address.AsSlice())
		}
	}
	return out
}

func (d *discovery) StopDiscovery() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.stop == nil {
		return errors.New("stop to watch the nodes of the cluster: nobody watches them")
	}
	close(d.stop)
	d.stop = nil
	return nil
}

func (d *discovery) Fetch() []net.IP {
	d.mu.Lock()
	defer d.mu.Unlock()
	return without(d.nodes, nil)
}

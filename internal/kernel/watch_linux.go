package kernel

import (
	"context"
	"errors"
	"maps"
	"net/netip"
	"os"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/nft"
	"github.com/docker/libnetwork/internal/kernel/nlsocket"
	"github.com/docker/libnetwork/internal/kernel/rtnl"
)

// watchPause is how long a watcher collects events before it reports them together. Attaching a container causes about
// twenty within a millisecond or two.
const watchPause = 5 * time.Millisecond

// watchGroups are the rtnetlink multicast groups that Watch subscribes to.
const watchGroups = 1<<(unix.RTNLGRP_LINK-1) | 1<<(unix.RTNLGRP_IPV4_IFADDR-1) | 1<<(unix.RTNLGRP_IPV6_IFADDR-1) |
	1<<(unix.RTNLGRP_IPV4_ROUTE-1) | 1<<(unix.RTNLGRP_IPV6_ROUTE-1) | 1<<(unix.RTNLGRP_NEIGH-1) |
	1<<(unix.RTNLGRP_TC-1) | 1<<(unix.RTNLGRP_IPV4_NETCONF-1) | 1<<(unix.RTNLGRP_IPV4_RULE-1) | 1<<(unix.RTNLGRP_IPV6_RULE-1)

func (h *host) Watch(ctx context.Context, notify func([]string)) error {
	s, err := h.space("")
	if err != nil {
		return cnm.Wrap("watch", err)
	}
	defer s.release()
	var socket *os.File
	err = s.namespace.Do(func() (err error) {
		socket, err = watchSocket(unix.NETLINK_ROUTE, watchGroups)
		return err
	})
	if err != nil {
		return cnm.Wrap("watch", err)
	}
	links := &linkTracker{h: h, links: make(map[int]rtnl.Link), parents: make(map[int]parentState), lost: make(map[string]bool), unhooked: make(map[int]rtnl.Link)}
	if err := links.scan(ctx); err != nil {
		return errors.Join(cnm.Wrap("watch", err), socket.Close())
	}
	clear(links.lost) // the links of the first scan are not new
	h.followRules(ctx)
	h.notePorts(nft.PortsChecked) // unless the scan has found otherwise
	h.flowCache.wake()            // for the links that came before the watch
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.closed {
		return errors.Join(cnm.E("watch", cnm.Unavailable, errors.New("the host is closed")), socket.Close())
	}
	ctx, cancel := context.WithCancel(ctx)
	h.watching = append(h.watching, watching{ctx, notify})
	stopOnClose := context.AfterFunc(h.ctx, cancel)
	// Closing the socket interrupts the goroutine's blocked read.
	stopReading := context.AfterFunc(ctx, func() { _ = socket.Close() })
	h.watchers.Go(func() {
		h.watch(ctx, socket, links, notify)
		h.notePorts(nft.PortsUnknown)
		stopOnClose()
		if stopReading() {
			_ = socket.Close()
		}
		cancel()
	})
	return nil
}

// watching is an active Watch subscription.
type watching struct {
	ctx    context.Context
	notify func([]string)
}

// watchBuffer is the receive buffer size in bytes, enough for a few thousand notifications. The default overruns at
// about two hundred.
const watchBuffer = 4 << 20

// watchSocket subscribes to multicast groups of a protocol in the namespace of the calling thread.
func watchSocket(protocol int, groups uint32) (*os.File, error) {
	socket, err := nlsocket.Subscribe(nlsocket.Subscription{Protocol: protocol, Groups: groups, Buffer: watchBuffer})
	if err != nil {
		return nil, err
	}
	return socket.File(), nil
}

// watch reads netlink events until the socket is closed. When one of our objects is deleted or changed, it collects
// further events for watchPause, and then calls notify once.
func (h *host) watch(ctx context.Context, socket *os.File, links *linkTracker, notify func([]string)) {
	buffer := make([]byte, nlsocket.DatagramSize)
	lost, overrun, rules := links.lost, false, false
	pending := func() bool { return len(lost)+len(links.unhooked) > 0 || rules }
	for {
		n, err := socket.Read(buffer)
		gathering := pending()
		switch {
		case errors.Is(err, unix.ENOBUFS):
			lost[""], overrun, rules = true, true, true // some events were dropped
			h.flowCache.wake()
		case errors.Is(err, os.ErrDeadlineExceeded):
			if socket.SetReadDeadline(time.Time{}) != nil || ctx.Err() != nil {
				return
			}
			overrun = overrun && links.scan(ctx) != nil
			links.yield(ctx)
			if rules {
				// A new subnet may be that of the isolated bridge. The periodic comparison reports a failure.
				_, _ = h.firewall.restoreIsolation(ctx)
				h.followRules(ctx)
			}
			rules = false
			if len(lost) > 0 {
				notify(slices.Sorted(maps.Keys(lost)))
			}
			clear(lost)
			continue
		case err != nil:
			return
		}
		for _, deletion := range rtnl.ParseDeletions(buffer[:max(n, 0)]) {
			if links.needsRepair(deletion) {
				lost[""] = true
			}
		}
		events := rtnl.ParseLinkEvents(buffer[:max(n, 0)])
		for _, event := range events {
			links.follow(event)
		}
		h.flowCache.notice(buffer[:max(n, 0)], events)
		rules = rules || concernsRules(buffer[:max(n, 0)])
		if !gathering && pending() && socket.SetReadDeadline(time.Now().Add(watchPause)) != nil {
			return
		}
	}
}

// needsRepair reports whether a deleted address or route may have been ours. It filters out two common cases, which must not
// trigger a repair of the whole host. A link that this process deletes takes its addresses, routes and entries with it. And
// whenever another runtime's container stops, its veth loses its IPv6 link-local address.
func (t *linkTracker) needsRepair(d rtnl.Deletion) bool {
	if t.h.removals.hasLink(d.Link) {
		return false
	}
	if address := d.Address.Prefix.Addr(); address.Is6() && address.IsLinkLocalUnicast() {
		_, ours := t.links[d.Address.Link]
		return ours || d.Address.Protocol == rtnl.Protocol
	}
	return d.Entry == (rtnl.Entry{}) || !t.h.removals.take(d.Entry)
}

// removals tracks the neighbour and FDB entries that this process is deleting on purpose, as it does whenever a
// container stops on another host. Watch does not report those entries as lost. It tracks links too, because their deletion
// removes all that they have.
type removals struct {
	mu      sync.Mutex // guards entries
	entries map[rtnl.Entry]time.Time
}

const (
	// manyRemovals is the size at which the removals map is purged of expired entries. The map holds the neighbour and
	// FDB deletions for which a kernel event is expected. No event arrives for an entry that was already gone, so
	// expired entries accumulate.
	manyRemovals = 1024
	// removalEventTimeout is how long to expect the kernel's event for a deleted entry.
	removalEventTimeout = 10 * time.Second
)

func (r *removals) add(entry rtnl.Entry) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.entries == nil {
		r.entries = make(map[rtnl.Entry]time.Time)
	}
	if len(r.entries) >= manyRemovals {
		maps.DeleteFunc(r.entries, func(_ rtnl.Entry, at time.Time) bool { return time.Since(at) > removalEventTimeout })
	}
	r.entries[entry] = time.Now()
}

// wholeLink returns the key of a link in removals.entries. No neighbour entry of ours has the unspecified address.
func wholeLink(index int) rtnl.Entry { return rtnl.Entry{Link: index, IP: netip.IPv4Unspecified()} }

// hasLink reports whether this process recently deleted the host link with the given index.
func (r *removals) hasLink(index int) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	at, ours := r.entries[wholeLink(index)]
	return ours && time.Since(at) <= removalEventTimeout
}

// take reports whether this process recently deleted the given neighbour or FDB entry on purpose. It also removes the
// entry from r.
func (r *removals) take(entry rtnl.Entry) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	at, ours := r.entries[entry]
	delete(r.entries, entry)
	return ours && time.Since(at) <= removalEventTimeout
}

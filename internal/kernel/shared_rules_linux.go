package kernel

import (
	"context"
	"errors"
	"os"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/iptables"
	"github.com/docker/libnetwork/internal/kernel/nft"
	"github.com/docker/libnetwork/internal/kernel/nftevents"
	"github.com/docker/libnetwork/internal/netstate"
)

// Shared rules are those outside this instance's own tables and chains: the transit tables, which limit forwarding to
// container traffic, and our accept rules in Docker's chains. They are derived from our other rules and from what other
// programs have done, so they are not stored anywhere.

// dockerRules holds our accept rules in Docker's iptables chains.
type dockerRules struct {
	mu    sync.Mutex // guards rules
	rules iptables.DockerRules
}

// inbound returns the current netstate.Inbound rules. There is one for each IP family of each link that we forward
// traffic to.
func (f *firewall) inbound(ctx context.Context) (out []netstate.Intent, err error) {
	f.wanted.mu.Lock()
	known := f.wanted.read && !f.options.Transient
	for o := range f.wanted.intents {
		if known && o.intent.Kind == netstate.Inbound {
			out = append(out, o.intent)
		}
	}
	f.wanted.mu.Unlock()
	if known {
		return out, nil
	}
	parts, err := f.observe(ctx)
	for _, p := range parts {
		out = append(out, slices.DeleteFunc(p.Intents, func(i netstate.Intent) bool { return i.Kind != netstate.Inbound })...)
	}
	return out, err
}

func changesInbound(c netstate.Change) bool {
	i, ok := c.Object.(netstate.Intent)
	return ok && i.Kind == netstate.Inbound
}

// followShared runs after firewall changes, and updates the rules that are derived from our other rules. These are our
// accept rules in Docker's chains, and the transit tables, which limit forwarding to container traffic.
func (f *firewall) followShared(ctx context.Context, changes netstate.Changes) error {
	if slices.ContainsFunc(changes, changesInbound) {
		f.syncDockerOrWarn(ctx)
		return f.syncTransit(ctx, slices.ContainsFunc(changes, func(c netstate.Change) bool { return changesInbound(c) && c.Verb == netstate.Remove }))
	}
	if f.options.Transient { // a short-lived process must check the forwarding sysctls itself, since no daemon watches them
		return f.liftTransit(ctx)
	}
	return nil
}

// syncDocker updates our accept rules in Docker's iptables chains. On a host without these chains it starts no process.
func (f *firewall) syncDocker(ctx context.Context) error {
	if f.options.Backend == NoFirewall {
		return nil
	}
	f.docker.mu.Lock()
	defer f.docker.mu.Unlock()
	f.docker.rules.Options, f.docker.rules.CloseLater = f.iptables(""), container{f.h}.closeLater
	return f.docker.rules.Sync(ctx, func() (want iptables.DockerAccepts, err error) {
		// Ask the kernel whether any services are published. A daemon that has just started has no other way to know,
		// until it has heard from the other hosts.
		if err := f.inside(func() (err error) {
			want.Services, err = nft.HasIngress(f.ingressTable())
			return err
		}); err != nil {
			return want, err
		}
		if backend, err := f.Backend(ctx); err != nil || backend != NFTables {
			return want, err
		}
		want.Inbound, err = f.inbound(ctx)
		return want, err
	})
}

// syncDockerOrWarn calls syncDocker and only logs a failure. That is safe: without our accept rules, Docker's chains
// drop more traffic, never less.
func (f *firewall) syncDockerOrWarn(ctx context.Context) {
	if err := f.syncDocker(ctx); err != nil {
		f.h.log.Warn("cannot add accepts to Docker's firewall chains, which may drop container traffic", "error", err)
	}
}

// Polling intervals for two changes that the kernel sends no event for. One is a change to iptables-legacy rules. The
// other is a program setting the IPv6 forwarding sysctl to 1 after we have set it to 2 (forwarding for containers
// only).
const (
	// pollShared is the short polling interval. It applies while iptables-legacy is in use, and while IPv6 forwarding
	// is enabled for containers only (sysctl value 2).
	pollShared = 500 * time.Millisecond
	// pollBurst is how long the short interval, pollShared, is used after a link appears or a forwarding sysctl
	// changes. Both happen when Docker starts.
	pollBurst = 10 * time.Second
	// pollSharedIdle is the polling interval at all other times, when polling only has to notice that a program has
	// started using iptables-legacy.
	pollSharedIdle = 20 * time.Second
)

// watchShared calls notify whenever our accept rules in Docker's chains or the transit tables may need an update. The
// transit tables are the nftables tables that limit forwarding to container traffic.
func (f *firewall) watchShared(ctx context.Context, notify func()) error {
	concerns := func(m nftevents.Message) bool {
		deletes := m.Kind == unix.NFT_MSG_DELTABLE || m.Kind == unix.NFT_MSG_DELRULE || m.Kind == unix.NFT_MSG_DELSETELEM
		return (deletes && m.Text(nftevents.AttributeTable) == nft.TransitTable) || iptables.ConcernsDocker(m)
	}
	f.h.watchers.Add(1)
	if err := f.inside(func() error { return nftevents.Watch(ctx, 0, concerns, notify, f.h.watchers.Done) }); err != nil {
		f.h.watchers.Done()
		return err
	}
	backend, err := f.Backend(ctx)
	if err != nil && !errors.Is(err, cnm.Unsupported) {
		return err
	}
	var netconf *os.File
	if err := f.inside(func() (err error) {
		netconf, err = watchSocket(unix.NETLINK_ROUTE, 1<<(unix.RTNLGRP_IPV4_NETCONF-1))
		return err
	}); err != nil {
		return err
	}
	context.AfterFunc(ctx, func() { _ = netconf.Close() }) // closing interrupts the blocked read
	sizes := func() (out iptables.LegacySizes) {
		if backend != IPTablesLegacy { // the iptables-legacy backend already polls the tables itself
			_ = f.inside(func() error { out = iptables.ReadLegacySizes(); return nil }) // fails only when the host is closed
		}
		return out
	}
	seen := sizes()
	f.h.watchers.Go(func() {
		for active, polled := time.Now(), time.Now(); ; {
			pause := pollSharedIdle
			if time.Since(active) < pollBurst || f.transit.limited[1].Load() || seen != (iptables.LegacySizes{}) {
				pause = pollShared
			}
			event, err := awaitEvent(netconf, polled.Add(pause))
			before := seen
			switch {
			case err != nil:
				return
			case event:
				active = time.Now()
			default:
				polled, seen = time.Now(), sizes()
			}
			if f.forwardingTakenOver() || seen != before {
				notify()
			}
		}
	})
	return nil
}

// awaitEvent waits until deadline for a notification, and discards it. It fails once the socket is closed.
func awaitEvent(socket *os.File, deadline time.Time) (event bool, err error) {
	if err := socket.SetReadDeadline(deadline); err != nil {
		return false, err
	}
	switch _, err := socket.Read(make([]byte, 1)); {
	case errors.Is(err, os.ErrDeadlineExceeded):
		return false, nil
	case err == nil, errors.Is(err, unix.ENOBUFS):
		return true, nil
	default:
		return false, err
	}
}

package kernel

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/iptables"
	"github.com/docker/libnetwork/internal/kernel/nflog"
	"github.com/docker/libnetwork/internal/kernel/nft"
	"github.com/docker/libnetwork/internal/kernel/process"
	"github.com/docker/libnetwork/internal/netstate"
)

// filter is a firewall backend.
type filter interface {
	Apply(context.Context, netstate.Changes) error
	Observe(context.Context) ([]netstate.Part, error)
	Delete(context.Context) error
	// Watch calls notify whenever another program changes our rules. Once ctx is done, it calls done. It must be called
	// on a thread in the host's namespace.
	Watch(ctx context.Context, notify, done func()) error
	Close() error
}

// firewall is the host's firewall. Its backend is opened on first use.
type firewall struct {
	h        *host
	options  FirewallOptions
	instance string
	// connections deletes stale conntrack entries.
	connections connections
	wanted      wanted
	ingress     ingress
	floating    floating
	isolation   isolation
	transit     transit
	docker      dockerRules

	mu      sync.Mutex // guards the fields below
	backend string     // empty until a backend is chosen
	filter  filter
	zone    *zone // nil if there is no firewalld to configure
	// logReader reads the packet log. It is nil while nothing does.
	logReader atomic.Pointer[nflog.Reader]
}

func checkFirewall(o FirewallOptions) error {
	switch o.Backend {
	case "", NFTables, IPTables, IPTablesNFT, IPTablesLegacy, NoFirewall:
		return nil
	}
	return fmt.Errorf("firewall backend %q: want %q, %q, %q, %q or %q", o.Backend, NFTables, IPTables, IPTablesNFT, IPTablesLegacy, NoFirewall)
}

// use returns the backend. The first call chooses and opens it.
func (f *firewall) use(ctx context.Context) (filter, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.backend != "" {
		return f.filter, nil
	}
	want := cmp.Or(f.options.Backend, NFTables)
	opened, err := f.open(want)
	if f.options.Backend == "" && errors.Is(err, cnm.Unsupported) {
		want = IPTables
		var second error
		if opened, second = f.open(want); second != nil {
			err = errors.Join(err, second)
		} else {
			err = nil
		}
	}
	if err != nil {
		return nil, err
	}
	if !f.options.Transient {
		if f.zone, err = f.openZone(ctx, opened); err != nil {
			return nil, errors.Join(err, opened.Close())
		}
	}
	if own, ok := opened.(*iptables.Filter); ok {
		want = map[string]string{iptables.VariantNFT: IPTablesNFT, iptables.VariantLegacy: IPTablesLegacy}[own.Variant()]
		if opened, err = f.withGuard(opened); err != nil {
			return nil, err
		}
	}
	f.backend, f.filter = want, opened
	f.warn(ctx, opened)
	return opened, nil
}

// warn logs a warning if another program's rules drop forwarded packets that our rules accept.
func (f *firewall) warn(ctx context.Context, opened filter) {
	own, ok := opened.(*nft.Filter)
	if !ok || f.options.Transient {
		return // the iptables backend needs no warning, because our rules come first in the chain
	}
	obstacles, err := own.Obstacles(ctx)
	if err != nil || len(obstacles) == 0 {
		return // the check is only advisory
	}
	parts, _ := opened.Observe(ctx) // on error, the advice lists only the built-in link names
	f.h.log.Warn("another program's firewall rules drop forwarded packets by default, including container traffic; "+
		`they must accept these links (dnet doctor checks that and prints the commands), or choose the firewall backend "iptables" if they are iptables rules`,
		"rules", strings.Join(obstacles, ", "), "links", strings.Join(forwardedLinks(parts), " "))
}

func (f *firewall) openNFT(tables nft.Tables) (*nft.Filter, error) {
	s, err := f.h.space("")
	if err != nil {
		return nil, err
	}
	defer s.release()
	var limit func() int
	if f.limitsConnections() {
		limit = f.connectionLimit
	}
	return nft.Open(nft.Options{
		Table: f.table(), Tables: tables, Namespace: s.namespace.FD(), ConnectionLimit: limit,
		AcceptMark: f.options.AcceptMark, AcceptMask: f.options.AcceptMask, LoopbackProxied: f.options.LoopbackProxied,
		Transient: f.options.Transient, KeepPackets: process.InUserNamespace(), IPsec: s.hasIPsec(), Group: f.h.group,
	})
}

func (f *firewall) open(backend string) (filter, error) {
	switch backend {
	case NFTables:
		return f.openNFT(nft.AllTables)
	case IPTables, IPTablesNFT, IPTablesLegacy:
		return iptables.Open(f.iptables(backend))
	default:
		return none{}, nil
	}
}

func (f *firewall) iptables(backend string) iptables.Options {
	variant := map[string]string{IPTablesNFT: iptables.VariantNFT, IPTablesLegacy: iptables.VariantLegacy}[backend]
	return iptables.Options{
		Instance: f.instance, Variant: variant, Run: f.inside,
		AcceptMark: f.options.AcceptMark, AcceptMask: f.options.AcceptMask, LoopbackProxied: f.options.LoopbackProxied,
	}
}

// tablePrefix begins the names of all instances' nftables tables.
const tablePrefix = "libnetwork-"

func (f *firewall) table() string { return tablePrefix + f.instance }

// inside runs fn on a thread in the host's namespace. Processes that fn starts inherit that namespace.
func (f *firewall) inside(fn func() error) error {
	s, err := f.h.space("")
	if err != nil {
		return err
	}
	defer s.release()
	return s.namespace.Do(fn)
}

func (f *firewall) apply(ctx context.Context, changes netstate.Changes) error {
	filter, err := f.use(ctx)
	if err != nil {
		return err
	}
	zone, err := f.zoneFor(ctx, filter, changes)
	if err != nil {
		return err
	}
	if slices.ContainsFunc(changes, channeled) {
		if err := f.h.requireESP(ctx); err != nil {
			return err
		}
	}
	if err := f.wanted.change(ctx, filter, changes); err != nil {
		return err
	}
	f.connections.follow(changes)
	if slices.ContainsFunc(changes, addsNamedBridge) {
		f.warn(ctx, filter)
	}
	return errors.Join(f.wanted.keepCopies(ctx, filter), f.followShared(ctx, changes), zone.follow(ctx, changes))
}

// channeled reports whether a change adds a network that needs IPsec.
func channeled(c netstate.Change) bool {
	i, ok := c.Object.(netstate.Intent)
	return ok && i.Channeled && c.Verb == netstate.Add
}

// zoneFor returns the firewalld zone to update for the changes, or nil if there is none.
//
// To save time, a short-lived process (options.Transient) connects to firewalld and reads the firewall only if the changes
// add or remove a network. Only such changes affect the zone, or create or delete our firewall table.
func (f *firewall) zoneFor(ctx context.Context, filter filter, changes netstate.Changes) (*zone, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.options.Transient || f.zone != nil || !slices.ContainsFunc(changes, changesInbound) {
		return f.zone, nil
	}
	if _, err := filter.Observe(ctx); err != nil {
		return nil, err
	}
	var err error
	f.zone, err = f.openZone(ctx, filter)
	return f.zone, err
}

func (f *firewall) observe(ctx context.Context) ([]netstate.Part, error) {
	filter, err := f.use(ctx)
	if errors.Is(err, cnm.Unsupported) {
		return nil, nil // a host without a firewall has no rules to report
	}
	if err != nil {
		return nil, err
	}
	return f.wanted.observe(ctx, filter)
}

// Backend implements Firewall. It returns the name of the firewall backend, which the first use chooses.
func (f *firewall) Backend(ctx context.Context) (string, error) {
	if _, err := f.use(ctx); err != nil {
		return "", err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.backend, nil
}

// Forget implements Host. It queues the deletion of the addresses' conntrack entries.
func (h *host) Forget(addresses ...netip.Addr) { h.firewall.connections.release(addresses) }

// Clean implements Firewall. It removes our rules from the backends that are not in use. It also removes the table that
// blocks forwarding of non-container traffic ([nft.Transit]), if that is left over.
func (f *firewall) Clean(ctx context.Context) error {
	used, err := f.Backend(ctx)
	if err != nil {
		return cnm.Wrap("clean firewall", err)
	}
	var errs []error
	if used != NFTables {
		errs = append(errs, f.cleanNFT(ctx, used))
	}
	for _, backend := range []string{IPTablesNFT, IPTablesLegacy} {
		if backend != used {
			errs = append(errs, f.cleanIPTables(ctx, backend))
		}
	}
	return cnm.Wrap("clean firewall", errors.Join(append(errs, f.cleanTransit(ctx))...))
}

// cleanIPTables removes our rules from one iptables backend. It starts no process if there are none.
func (f *firewall) cleanIPTables(ctx context.Context, backend string) error {
	var present bool
	err := f.inside(func() (err error) {
		present, err = iptables.Present(f.iptables(backend))
		return err
	})
	if err != nil || !present {
		return err
	}
	other, err := f.open(backend)
	if err != nil {
		return err
	}
	return errors.Join(other.Delete(ctx), other.Close())
}

// cleanNFT deletes our nftables tables. If an iptables backend is in use, it keeps the anti-spoofing and policy tables,
// which that backend relies on.
func (f *firewall) cleanNFT(ctx context.Context, used string) error {
	tables := nft.FilterTable
	if used == NoFirewall {
		tables = nft.AllTables
	}
	other, err := f.openNFT(tables)
	if errors.Is(err, cnm.Unsupported) {
		return nil // a kernel without nftables has no tables
	}
	if err != nil {
		return err
	}
	return errors.Join(other.Delete(ctx), other.Close())
}

// Watch implements Firewall. It watches our nftables and iptables rules, firewalld reloads and the forwarding sysctls.
func (f *firewall) Watch(ctx context.Context, notify func()) error {
	filter, err := f.use(ctx)
	if err != nil {
		return cnm.Wrap("watch firewall", err)
	}
	ctx, cancel := context.WithCancel(ctx)
	stop := context.AfterFunc(f.h.ctx, cancel)
	f.h.watchers.Add(1)
	done := func() { stop(); cancel(); f.h.watchers.Done() }
	if err = f.inside(func() error { return filter.Watch(ctx, notify, done) }); err != nil {
		done()
		return cnm.Wrap("watch firewall", err)
	}
	f.zone.watch(ctx, &f.h.watchers, notify)
	return cnm.Wrap("watch firewall", errors.Join(f.watchIngress(ctx, notify), f.watchShared(ctx, notify)))
}

func (f *firewall) close() {
	f.connections.close()
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.filter != nil {
		// Ignore the error: the socket is idle, so no data can be lost.
		_ = f.filter.Close()
	}
	f.zone.close()
}

// none is the backend that is used when the firewall is turned off.
type none struct{}

func (none) Apply(_ context.Context, changes netstate.Changes) error {
	for _, c := range changes {
		if c.Verb == netstate.Add {
			return cnm.E("", cnm.Unsupported, errors.New("the firewall is disabled; choose the backend nftables or iptables"))
		}
	}
	return nil
}

func (none) Observe(context.Context) ([]netstate.Part, error) { return nil, nil }
func (none) Delete(context.Context) error                     { return nil }
func (none) Close() error                                     { return nil }

func (none) Watch(_ context.Context, _, done func()) error {
	done()
	return nil
}

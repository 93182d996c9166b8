package kernel

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"sync"
	"sync/atomic"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/iptables"
	"github.com/docker/libnetwork/internal/kernel/nft"
	"github.com/docker/libnetwork/internal/netstate"
)

// guarded is the iptables backend combined with nftables tables for anti-spoofing (the guard tables) and network
// policies. iptables cannot implement these: it sees no ARP, and sees bridged frames only with br_netfilter.
type guarded struct {
	filter
	// guard manages the nftables tables. It is nil on a kernel without nftables.
	guard *nft.Filter
	// copiesDue is set if the copies of iptables rules in the guard table differ from their originals; see [wanted.keepCopies].
	copiesDue *atomic.Bool
}

// withGuard combines an iptables backend with the nftables tables for anti-spoofing and network policies.
func (f *firewall) withGuard(opened filter) (filter, error) {
	guard, err := f.openNFT(nft.GuardTables)
	if errors.Is(err, cnm.Unsupported) {
		return guarded{filter: opened}, nil
	}
	if err != nil {
		return nil, errors.Join(err, opened.Close())
	}
	return guarded{opened, guard, new(atomic.Bool)}, nil
}

// Apply changes the nftables tables first and iptables second, so that source addresses are checked before anything
// becomes reachable. The client allow lists of published ports are removed in a third step, once no DNAT rule points to
// their container.
func (g guarded) Apply(ctx context.Context, changes netstate.Changes) error {
	sources, rest, last := splitGuarded(changes)
	if g.guard != nil {
		sources = append(sources, copiesOf(rest)...)
	}
	if len(sources) > 0 {
		if g.guard == nil {
			return errNoGuard(sources)
		}
		if err := g.guard.Apply(ctx, sources); err != nil {
			return err
		}
	}
	if len(rest) > 0 {
		if err := g.filter.Apply(ctx, rest); err != nil {
			return err
		}
	}
	if len(last) == 0 || g.guard == nil {
		return nil
	}
	return g.guard.Apply(ctx, last)
}

// keepLead updates the iptables jumps that we insert ahead of Docker's rules in FORWARD. They keep Docker's rules from
// accepting packets that ours would drop.
func (g guarded) keepLead(ctx context.Context) error {
	if tables, is := g.filter.(*iptables.Filter); is {
		return tables.KeepLead(ctx)
	}
	return nil
}

// splitGuarded splits firewall changes into three lists, to be applied in this order:
//
//   - sources: anti-spoofing and policy rules, for nftables;
//   - rest: the rules for iptables;
//   - last: removals of the client allow lists of published ports, for nftables again.
func splitGuarded(changes netstate.Changes) (sources, rest, last netstate.Changes) {
	replaced := make(map[netip.Addr]bool) // containers that get a new allow list; the old list goes first, as the ranges may overlap
	for _, c := range changes {
		if i, _ := c.Object.(netstate.Intent); i.Restricts() && c.Verb == netstate.Add {
			replaced[i.Target] = true
		}
	}
	for _, c := range changes {
		switch i, _ := c.Object.(netstate.Intent); {
		case (i.Kind == netstate.FilterClients || i.Kind == netstate.AllowClients) && !replaced[i.Target]:
			last = append(last, c)
		case i.Guards() || i.Restricts() || i.IsEgress():
			sources = append(sources, c)
		default:
			rest = append(rest, c)
		}
	}
	return sources, rest, last
}

// errNoGuard returns the Unsupported error for a kernel without nftables if the changes add a rule. It returns nil if
// they only remove rules.
func errNoGuard(changes netstate.Changes) error {
	for _, c := range changes {
		if i := c.Object.(netstate.Intent); c.Verb == netstate.Add && (i.Restricts() || i.IsEgress()) {
			return cnm.E("", cnm.Unsupported, errors.New("this kernel has no nftables (CONFIG_NF_TABLES), which policies require"))
		}
		if c.Verb == netstate.Add {
			return cnm.E("", cnm.Unsupported, fmt.Errorf("%s: this kernel has no nftables (CONFIG_NF_TABLES) to check what containers send; "+
				"create the network with com.docker.network.bridge.source_check=false to do without", c.Object))
		}
	}
	return nil
}

func (g guarded) Observe(ctx context.Context) ([]netstate.Part, error) {
	if g.guard == nil {
		return g.filter.Observe(ctx)
	}

	parts, err := g.observeWithCopies(ctx)
	if err == nil && len(mendCopies(parts)) > 0 {
		g.copiesDue.Store(true)
	}
	return withoutCopies(parts), err
}

func (g guarded) observeWithCopies(ctx context.Context) ([]netstate.Part, error) {
	parts, err := g.filter.Observe(ctx)
	if err != nil {
		return parts, err
	}
	sources, err := g.guard.Observe(ctx)
	return append(parts, sources...), err
}

func (g guarded) Delete(ctx context.Context) error {
	if g.guard == nil {
		return g.filter.Delete(ctx)
	}
	return errors.Join(g.filter.Delete(ctx), g.guard.Delete(ctx))
}

func (g guarded) Watch(ctx context.Context, notify, done func()) error {
	if g.guard == nil {
		return g.filter.Watch(ctx, notify, done)
	}
	ctx, cancel := context.WithCancel(ctx)
	var both sync.WaitGroup
	both.Add(2)
	if err := g.guard.Watch(ctx, notify, both.Done); err != nil {
		cancel()
		return err
	}
	if err := g.filter.Watch(ctx, notify, both.Done); err != nil {
		both.Done()
		cancel()
		both.Wait()
		return err
	}
	go func() {
		both.Wait()
		cancel()
		done()
	}()
	return nil
}

func (g guarded) Close() error {
	if g.guard == nil {
		return g.filter.Close()
	}
	return errors.Join(g.filter.Close(), g.guard.Close())
}

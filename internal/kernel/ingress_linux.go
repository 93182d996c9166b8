package kernel

import (
	"context"
	"errors"
	"slices"
	"sync"

	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/nft"
	"github.com/docker/libnetwork/internal/kernel/nftevents"
	"github.com/docker/libnetwork/internal/netstate"
)

// ingress holds this host's nftables table for service ports that are published on every host of the cluster.
type ingress struct {
	mu    sync.Mutex // guards the fields below
	table nft.Ingress
	// want is the desired nftables table for published service ports. It is nil while no service port is published.
	want *netstate.Ingress
}

func (f *firewall) ingressTable() string { return f.table() + "-ingress" }

// setIngress writes the nftables table for published service ports, or deletes it if there are no ports. It uses
// nftables with every firewall backend. If whole is true, it rewrites the entire table instead of only the differences.
func (f *firewall) setIngress(table netstate.Ingress, whole bool) error {
	var want *netstate.Ingress
	if len(table.Ports) > 0 {
		want = &table
	}
	if f.options.Backend == NoFirewall {
		if want == nil {
			return nil
		}
		return cnm.E("", cnm.Unsupported, errors.New("the firewall is disabled; choose the backend nftables or iptables"))
	}
	f.ingress.mu.Lock()
	defer f.ingress.mu.Unlock()
	before := f.ingress.want
	f.ingress.want = want
	if whole {
		f.ingress.table.Forget()
	}
	_, err := f.applyIngress(false)
	if before == nil || want == nil {
		f.syncDockerOrWarn(f.h.ctx)
	}
	f.connections.followIngress(before, want)
	if whole && before != nil {
		f.connections.followIngress(nil, want) // reset flows that started while the rules were missing
	}
	if whole && want != nil {
		before = nil
	}
	if err == nil {
		f.resetDeparted(before, table)
	}
	if err := f.setHairpins(before, table); err != nil {
		f.h.log.Warn("a backend may not reach itself at its published port", "error", err)
	}
	return err
}

func (f *firewall) holdsIngress(want netstate.Ingress, deep bool) (same bool, err error) {
	if len(want.Ports) == 0 || f.options.Backend == NoFirewall {
		return true, nil
	}
	f.ingress.mu.Lock()
	defer f.ingress.mu.Unlock()
	f.ingress.table.Table, f.ingress.table.Filter = f.ingressTable(), f.table()
	err = f.inside(func() (err error) {
		same, err = f.ingress.table.Holds(&want, deep)
		return err
	})
	return same, err
}

// applyIngress writes the desired nftables table for published service ports. If check is true, it also looks for rules
// that another program has removed. It reports whether the table was re-created. The caller holds f.ingress.mu.
func (f *firewall) applyIngress(check bool) (made bool, err error) {
	f.ingress.table.Table, f.ingress.table.Filter = f.ingressTable(), f.table()
	err = f.inside(func() error {
		var closeSocket func() error
		made, closeSocket, err = f.ingress.table.Apply(f.ingress.want, check)
		container{f.h}.closeLater(closeSocket)
		return err
	})
	return made, err
}

// restoreIngress rewrites the nftables table for published service ports if another program has damaged it. It returns
// 1 if it rewrote the table, and 0 otherwise.
func (f *firewall) restoreIngress(context.Context) (int, error) {
	f.ingress.mu.Lock()
	defer f.ingress.mu.Unlock()
	if f.ingress.want == nil {
		return 0, nil
	}
	if made, err := f.applyIngress(true); err != nil || !made {
		return 0, err
	}
	f.connections.followIngress(&netstate.Ingress{}, f.ingress.want) // reset flows that started while the rules were missing
	return 1, nil
}

// watchIngress calls notify when rules are deleted from our nftables table for published service ports or from our
// table for floating addresses. It also calls notify when this process re-creates either table.
func (f *firewall) watchIngress(ctx context.Context, notify func()) error {
	concerns := func(m nftevents.Message) bool {
		return (m.Kind == unix.NFT_MSG_DELTABLE || m.Kind == unix.NFT_MSG_DELRULE) &&
			slices.Contains([]string{f.ingressTable(), f.floatingTable()}, m.Text(nftevents.AttributeTable))
	}
	f.h.watchers.Add(1)
	err := f.inside(func() error { return nftevents.Watch(ctx, 0, concerns, notify, f.h.watchers.Done) })
	if err != nil {
		f.h.watchers.Done()
	}
	return err
}

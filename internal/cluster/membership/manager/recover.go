package manager

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cluster/membership"
	"github.com/docker/libnetwork/internal/cluster/membership/lineage"
	"github.com/docker/libnetwork/internal/cnm"
)

// Recover implements httpserver.Membership. It restores quorum by restarting this host's etcd member as the only
// member, at the address that the host has now. If that is its old one, the engine keeps running meanwhile, and treats the
// restart as part of the store's outage.
func (m *Manager) Recover(ctx context.Context) (out httpapi.ClusterRecovered, err error) {
	const op = "recover the cluster"
	if !m.changing.TryLock() {
		return out, cnm.Wrap(op, errChanging)
	}
	defer m.changing.Unlock()
	host, _ := m.state()
	if host == nil {
		return out, cnm.Wrap(op, errOutside)
	}
	alone, succession, err := m.checkRecovery(ctx, host)
	if err != nil {
		return out, cnm.Wrap(op, err)
	}
	alone.Peers, alone.Stores = m.Members(), []netip.AddrPort{storeEndpoint(alone.Address)}
	out.Dropped = slices.DeleteFunc(slices.Clone(alone.Peers), func(a netip.Addr) bool { return a == host.Address })
	out.Written = m.dir.Data().Written()
	var member *localMember
	restart := func(ctx context.Context) (err error) {
		m.Stop()
		if err = m.dir.Update(alone); err == nil && !m.certifies(alone.Address) {
			err = m.dir.Renew(ctx, true)
		}
		if err == nil {
			err = m.dir.Succeed(succession)
		}
		if err == nil {
			member, err = m.startServices(membership.RecoverFlag)
		}
		if err != nil {
			return errors.Join(err, m.dir.EndSuccession(), m.dir.Update(*host), m.resume())
		}
		return nil
	}
	if m.current.Held() != nil || alone.Address != host.Address {
		err = m.Daemon.Reopen(ctx, restart)
	} else {
		err = restart(ctx)
	}
	if err == nil {
		err = member.await(context.WithoutCancel(ctx))
	}
	if err != nil {
		return httpapi.ClusterRecovered{}, cnm.Wrap(op, err)
	}
	if _, server := m.state(); server == nil {
		out.Warning = "this host does not have the CA key: no host can join, and no certificate can be renewed"
	} else if alone.Address != host.Address {
		out.Warning = fmt.Sprintf(`the cluster has moved to %s, where the other hosts do not look for it: run on each the line that "dnet cluster token" prints here`, alone.Address)
	}
	m.Log.Warn("recovered the cluster from this host's etcd data", "address", alone.Address, "last change", out.Written, "former members", out.Dropped)
	return out, nil
}

// checkRecovery checks that this host can recover the cluster, and returns its record with the addresses that it has now.
// The command is the operator's word that no original is left, so it overrules the suspicion of a clone, but not proof.
func (m *Manager) checkRecovery(ctx context.Context, host *membership.Host) (is membership.Host, succession lineage.Succession, err error) {
	m.mu.Lock()
	superseded := m.successor.IsValid()
	m.mu.Unlock()
	if held := m.current.Held(); isDamage(held) || errors.As(held, new(cloneError)) || (held != nil && superseded) {
		return is, succession, whyHeld(m.current)
	}
	if !m.hasData(host) {
		return is, succession, cnm.E("", cnm.Forbidden, fmt.Errorf("this host has no etcd data; run it on a surviving member (of %v), or use: dnet cluster restore", m.Members()))
	}
	if is, err = m.atPresentAddress(ctx, *host); err != nil {
		return is, succession, err
	}
	if succession, err = m.mayRecover(ctx, host); err != nil {
		return is, succession, err
	}
	if failure := m.memberFailure(); failure != nil && failure.Data {
		return is, succession, cnm.E("", cnm.Forbidden, fmt.Errorf("this host's etcd member cannot run with its data (%w); run it on another member, or use: dnet cluster restore", failure.Err))
	}
	return is, succession, nil
}

// atPresentAddress returns a host's record with the address that it has now, if it has lost its old one.
func (m *Manager) atPresentAddress(ctx context.Context, host membership.Host) (membership.Host, error) {
	if membership.IsLocal(m.Network, host.LinkAddress()) {
		return host, nil
	}
	own := m.engine().Self().Address
	if !membership.IsLocal(m.Network, own) {
		own = m.engine().Address(ctx)
	}
	if host.Translated() { // only its private address is known to have changed
		host.Local = cmp.Or(own, host.Local)
		return host, nil
	}
	old := host.Address
	host.Address, host.Named = cmp.Or(m.Address, own), m.Address.IsValid()
	host.JoinServer = netip.AddrPortFrom(host.Address, membership.JoinPort)
	if !membership.IsLocal(m.Network, host.Address) {
		return host, cnm.E("", cnm.Invalid, fmt.Errorf("this host does not have its cluster address %s, and the new one is not known; "+
			"set it in the daemon's configuration, or give the host its old address back", old))
	}
	if _, err := m.dir.Authority(); err != nil {
		return host, cnm.E("", cnm.Forbidden, fmt.Errorf("this host does not have its cluster address %s, nor the CA key to certify another; "+
			"give it that address back, or use another member", old))
	}
	return host, cmp.Or(membership.CheckAddress(host.Address), m.checkPorts(host.Address))
}

// certifies reports whether this host's certificate is for the given address.
func (m *Manager) certifies(address netip.Addr) bool {
	certificate, err := m.dir.Certificate()
	return err == nil && certificate.VerifyHostname(address.String()) == nil
}

// hasData reports whether this host is a voting member whose write-ahead log exists.
func (m *Manager) hasData(host *membership.Host) bool {
	return host.Member && m.dir.HasLog() && slices.Contains(host.Stores, storeEndpoint(host.Address))
}

package manager

import (
	"context"
	"errors"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/cluster/membership"
	"github.com/docker/libnetwork/internal/cluster/membership/members"
	"github.com/docker/libnetwork/internal/cnm"
)

// chosenAddress returns the cluster address that the user chose for this host, or the zero Addr if the user chose none.
// The user's request may contain an IP address, or an interface or DNS name to resolve, but not both. If it contains
// neither, the address comes from the daemon's configuration.
func (m *Manager) chosenAddress(ctx context.Context, asked netip.Addr, name string) (netip.Addr, error) {
	switch {
	case asked.IsValid() && name != "":
		return asked, cnm.E("", cnm.Invalid, errors.New("give an address or the name of one, not both"))
	case asked.IsValid():
		return asked.Unmap(), nil
	case name != "":
		return membership.Resolve(ctx, name)
	}
	return m.Address, nil
}

// sourceAddress returns the local IP address from which this host currently reaches the other cluster hosts, or the
// zero Addr if that address is unknown.
func (m *Manager) sourceAddress(ctx context.Context) netip.Addr {
	host, _ := m.state()
	switch e := m.Daemon.Engine(); {
	case e == nil || host == nil:
		return netip.Addr{}
	case host.NAT:
		return e.Source(ctx, host.JoinServer.Addr())
	case host.Translated():
		return e.Address(ctx)
	default:
		return e.Self().Address
	}
}

// reconnect replaces the etcd client if this host's source address has changed. The old client's connections would
// otherwise take half a minute to fail.
func (r *reconciler) reconnect(ctx context.Context) error {
	address := r.sourceAddress(ctx)
	if !r.address.IsValid() || address == r.address {
		r.address = address
		return nil
	}
	client, err := members.Open(r.current.Credentials())
	if err != nil {
		return err
	}
	r.client.Close()
	r.client, r.address = client, address
	return nil
}

// followAddress updates the cluster when this host's IP address has changed. The "all" parameter lists the etcd
// members, and is nil if etcd is unreachable.
//
// If this host runs an etcd member, the update needs at least one other member. The other members must remove this
// host's member and add it again at the new address.
func (r *reconciler) followAddress(ctx context.Context, all []members.Member) error {
	was, server := r.state()
	address := r.sourceAddress(ctx)
	if was.Local.IsValid() {
		return r.savePrivateAddress(address)
	}
	if was.Named || !address.IsValid() || address == was.Address {
		return nil
	}
	others := slices.ContainsFunc(all, func(member members.Member) bool {
		return member.Address != was.Address && member.Started && !member.Learner
	})
	if was.Member && !others {
		if r.refused != address && !membership.IsLocal(r.Network, was.Address) {
			r.refused = address
			r.Log.Error("this host is an etcd member and its address has changed: the other hosts still use the old one; "+
				"give it the old address back, in your network settings or as a secondary address, or see: dnet doctor", "address", address, "old", was.Address)
		}
		return nil
	}
	is := *was
	is.Address = address
	if server != nil {
		is.JoinServer = netip.AddrPortFrom(address, membership.JoinPort)
	}
	if err := r.dir.Update(is); err != nil {
		return err
	}
	err := r.dir.Renew(ctx, true)
	if err == nil {
		err = r.publishAddress(ctx)
	}
	if err != nil {
		return errors.Join(err, r.dir.Update(*was))
	}
	r.mu.Lock()
	r.current.SetHost(&is)
	r.mu.Unlock()
	r.Log.Info("this host's cluster address has changed", "address", address, "before", was.Address)
	r.listen(ctx, server, &is)
	return nil
}

// publishAddress reads this host's IP address from its certificate, and writes the address to the host's admission
// record in the cluster store.
func (m *Manager) publishAddress(ctx context.Context) error {
	certificate, err := m.dir.Certificate()
	if err != nil {
		return err
	}
	store, err := m.openStore()
	if err != nil {
		return err
	}
	return errors.Join(membership.Move(ctx, store, certificate, m.hostName()), store.Close())
}

// savePrivateAddress stores the new interface address of a host behind NAT. Its cluster address does not change.
func (m *Manager) savePrivateAddress(address netip.Addr) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	was := m.current.Host()
	if was == nil || !address.IsValid() || address == was.Local {
		return nil
	}
	is := *was
	is.Local = address
	if err := m.dir.Update(is); err != nil {
		return err
	}
	m.current.SetHost(&is)
	return nil
}

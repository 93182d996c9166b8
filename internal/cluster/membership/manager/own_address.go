package manager

import (
	"cmp"
	"context"
	"errors"
	"net/netip"

	"github.com/docker/libnetwork/internal/cluster/membership"
	"github.com/docker/libnetwork/internal/util/backoff"
	"github.com/docker/libnetwork/internal/util/intervals"
)

// This file changes the address of a host that has never had a peer, and that no peer can therefore mistake for a clone. A boot
// cannot tell a changed address from a late one. So the host takes another address at once, but keeps its ports on loopback, and
// returns to the former address if that appears. A join token makes the move final.

// findNewAddress returns the address to which a host that has never had a peer must move, or the zero Addr if it stays at its
// stored address, or has none yet.
func (m *Manager) findNewAddress(host *membership.Host) netip.Addr {
	if !host.Alone || m.dir.HadPeers() || host.Translated() {
		return netip.Addr{}
	}

	if !m.Address.IsValid() && membership.IsLocal(m.Network, host.Former) {
		return host.Former
	}
	if membership.IsLocal(m.Network, host.Address) {
		if m.certifies(host.Address) {
			return netip.Addr{}
		}
		return host.Address // an earlier move was interrupted
	}

	address := cmp.Or(m.Address, m.Network.Source())
	if !membership.IsLocal(m.Network, address) || membership.CheckAddress(address) != nil {
		return netip.Addr{}
	}
	return address
}

// followOwnAddress moves the stored membership to the result of findNewAddress, if there is one, and returns the membership.
// The cluster's services must not be running. When they start, they update the etcd member's address and the admission.
func (m *Manager) followOwnAddress(host *membership.Host) (*membership.Host, error) {
	address := m.findNewAddress(host)
	if !address.IsValid() {
		return host, nil
	}

	moved := *host
	moved.Address = address
	moved.JoinServer = netip.AddrPortFrom(address, membership.JoinPort)
	moved.Stores = []netip.AddrPort{storeEndpoint(address)}
	switch {
	case address == host.Former || m.Address.IsValid():
		moved.Former = netip.Addr{}
	case address != host.Address:
		moved.Former, moved.Loopback = cmp.Or(host.Former, host.Address), true
	}

	if _, err := m.dir.Authority(); err != nil { // only the CA key can certify the address
		return host, err
	}
	if err := m.dir.Update(moved); err != nil {
		return host, err
	}

	const addressChanged = true
	if err := m.dir.Renew(context.Background(), addressChanged); err != nil {
		return host, errors.Join(err, m.dir.Update(*host))
	}

	m.Log.Info("this host's cluster address has changed", "address", address, "before", host.Address)
	return &moved, nil
}

// awaitFormerAddress starts a goroutine that returns this host to its former address when that appears. It does nothing if the
// host has no former address. The goroutine ends with the move, when the present address becomes final, or in Stop.
func (m *Manager) awaitFormerAddress() {
	m.mu.Lock()
	defer m.mu.Unlock()

	isAway := func() bool { host := m.current.Host(); return host != nil && host.Former.IsValid() }
	if !isAway() || m.stopAwaiting != nil {
		return
	}

	m.stopAwaiting = background(context.Background(), func(ctx context.Context) {
		pause := backoff.Backoff{First: addressCheck, Max: intervals.Get().Members}
		for isAway() && pause.Wait(ctx) == nil {
			if err := m.returnToFormerAddress(ctx); err != nil && !errors.Is(err, errChanging) {
				m.Log.Warn("cannot move the cluster back to this host's former address", "error", err)
				return // each attempt reopens the engine; the next boot or join token tries again
			}
		}
	})
}

// returnToFormerAddress restarts the cluster's services and the engine at this host's former address, if the host has it again.
func (m *Manager) returnToFormerAddress(ctx context.Context) error {
	isDue := func() bool { host := m.current.Host(); return host != nil && m.hasFormerAddress(host) }
	if !isDue() {
		return nil
	}
	if !m.changing.TryLock() {
		return errChanging
	}
	defer m.changing.Unlock()
	if !isDue() {
		return nil
	}

	var member *localMember
	err := m.Daemon.Reopen(ctx, func(context.Context) (err error) {
		host := m.current.Host()
		m.stopServices()
		_, moveErr := m.followOwnAddress(host)
		member, err = m.startServices()
		return errors.Join(moveErr, err)
	})
	if err == nil && member != nil {
		err = member.await(ctx)
	}
	if err == nil {
		m.awaitStore(ctx)
	}
	return err
}

func (m *Manager) hasFormerAddress(host *membership.Host) bool {
	return host.Former.IsValid() && m.findNewAddress(host) == host.Former
}

// settleAddress chooses the address to which other hosts are invited: the former one if this host has it again, and otherwise
// the present one.
func (m *Manager) settleAddress(ctx context.Context) error {
	if host := m.current.Host(); host == nil || !host.Former.IsValid() {
		return nil
	}
	if err := m.returnToFormerAddress(ctx); err != nil {
		return err
	}

	_, err := m.editHost(func(h *membership.Host) { h.Former = netip.Addr{} })
	return err
}

package manager

import (
	"context"
	"errors"
	"fmt"

	"github.com/docker/libnetwork/internal/cluster/membership"
	"github.com/docker/libnetwork/internal/cluster/membership/members"
	"github.com/docker/libnetwork/internal/cnm"
)

// This file handles the only host of a cluster. No other machine has a reason to connect to it until it issues a join token, so
// it listens on loopback.

// editHost changes this host's stored membership, and returns the result. It writes nothing if edit changes none of the fields
// that this file maintains.
func (m *Manager) editHost(edit func(*membership.Host)) (*membership.Host, error) {
	m.mu.Lock()
	defer m.mu.Unlock()

	was := m.current.Host()
	if was == nil {
		return nil, errOutside
	}
	is := *was
	edit(&is)
	if is.Alone == was.Alone && is.Loopback == was.Loopback && is.Former == was.Former {
		return was, nil
	}

	if err := m.dir.Update(is); err != nil {
		return nil, err
	}
	m.current.SetHost(&is)
	return &is, nil
}

// notePeer records that the cluster has another host.
func (m *Manager) notePeer() error {
	_, err := m.editHost(func(h *membership.Host) { h.Alone = false })
	return errors.Join(err, m.dir.MarkPeers())
}

// isAlone reports whether this host is the only one that its cluster has admitted. all lists the etcd members.
func (r *reconciler) isAlone(ctx context.Context, all []members.Member) (bool, error) {
	if table, err := r.table(); len(all) > 1 || (err == nil && len(table.Others()) > 0) {
		return false, nil
	}

	store, err := r.borrowStore()
	if err != nil {
		return false, err
	}
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()

	admitted, err := membership.Admissions(ctx, store)
	delete(admitted, r.current.Host().ID)
	return len(admitted) == 0, errors.Join(err, store.Close())
}

// followAloneness records whether this host is alone, and opens or closes its ports accordingly.
func (r *reconciler) followAloneness(ctx context.Context, all []members.Member) error {
	alone, err := r.isAlone(ctx, all)
	if err == nil && alone {
		_, err = r.editHost(func(h *membership.Host) { h.Alone = true })
	} else if err == nil {
		err = r.notePeer()
	}
	if err != nil {
		return err
	}

	// A command that is creating or restoring the cluster is about to issue a token.
	if !r.current.Host().Loopback && alone && r.isChanging() {
		return nil
	}
	return r.adjustPorts(ctx)
}

func (m *Manager) isChanging() bool {
	if !m.changing.TryLock() {
		return true
	}
	m.changing.Unlock()
	return false
}

// adjustPorts moves the cluster's TCP ports to loopback or back to the host's address, if needed. etcd cannot change its
// listeners, so its member restarts.
func (r *reconciler) adjustPorts(ctx context.Context) error {
	host, server := r.state()
	loopback := host.Alone && (host.Former.IsValid() || !r.dir.HasInvitations())
	if loopback == host.Loopback {
		return nil
	}
	if loopback { // a host may have joined since the last round
		if alone, err := r.isAlone(ctx, nil); err != nil || !alone {
			return err
		}
	}
	if err := r.checkMoveOfPorts(host, loopback); err != nil {
		return err
	}

	host, err := r.editHost(func(h *membership.Host) { h.Loopback = loopback })
	if err != nil {
		return err
	}
	r.Log.Info("the cluster ports move, and the etcd member restarts", "address", host.ListenAddress())
	r.listen(ctx, server, host)

	r.mu.Lock()
	r.stopMember()
	member := r.startMember()
	r.member = member
	r.mu.Unlock()

	if err := member.await(ctx); err != nil {
		return err
	}
	r.awaitStore(ctx)
	return nil
}

// checkMoveOfPorts returns an error if etcd could not listen at its new place, before it gives up the old one.
func (m *Manager) checkMoveOfPorts(host *membership.Host, toLoopback bool) error {
	switch {
	case host.Translated(): // it listens at all addresses, so its own ports are in the way
		return nil
	case toLoopback:
		return m.checkPorts(membership.LoopbackAddress())
	case !membership.IsLocal(m.Network, host.Address):
		return refusal(cnm.Forbidden, fmt.Sprintf("this host no longer has its cluster address %s", host.Address),
			"To move the cluster to the present address, run:", "  dnet cluster recover")
	}
	return m.checkPorts(host.Address)
}

// awaitPorts makes the reconciler adjust the ports of the only host to a change of its tokens, and waits for that.
func (m *Manager) awaitPorts(ctx context.Context) error {
	if host := m.current.Host(); host == nil || (!host.Alone && !host.Loopback) {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()

	done := make(chan error, 1)
	select {
	case m.portRequests <- done:
		return <-done
	case <-ctx.Done():
		return cnm.E("open or close the cluster ports", cnm.Timeout, context.Cause(ctx))
	}
}

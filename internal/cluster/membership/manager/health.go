package manager

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cluster/membership"
	"github.com/docker/libnetwork/internal/cluster/membership/ca"
	"github.com/docker/libnetwork/internal/cluster/membership/members"
)

const (
	// glanceTime is how long the list of hosts waits for the etcd members. It is short, because a dead host never answers.
	glanceTime = 250 * time.Millisecond
	// glanceLife is how long their answers are reused, for clients that poll.
	glanceLife = 2 * time.Second
)

// glance is a result of MemberStates.
type glance struct {
	at     time.Time
	states map[netip.Addr]string
}

// MemberStates returns httpapi.EtcdRunning or httpapi.EtcdStopped for each voting etcd member that answers or refuses a
// connection at once. The caller must not modify the map.
func (m *Manager) MemberStates(ctx context.Context) map[netip.Addr]string {
	host, access := m.current.Credentials()
	if host == nil || m.current.Held() != nil {
		return nil
	}
	if last := m.glance.Load(); last != nil && time.Since(last.at) < glanceLife {
		return last.states
	}
	ctx, cancel := context.WithTimeout(ctx, glanceTime)
	defer cancel()
	states := make(map[netip.Addr]string)
	for _, member := range members.Survey(ctx, host, access) {
		switch {
		case member.Address == host.Address && m.memberFailure() != nil,
			member.Err != nil && strings.Contains(member.Err.Error(), syscall.ECONNREFUSED.Error()): // gRPC passes it on only as text
			states[member.Address] = httpapi.EtcdStopped
		case member.Err == nil || member.Size > 0: // without a leader, it still tells its size
			states[member.Address] = httpapi.EtcdRunning
		}
	}
	m.glance.Store(&glance{time.Now(), states})
	return states
}

// wantedMembers returns membership.Health.Wanted.
func (m *Manager) wantedMembers(host *membership.Host) int {
	table, err := m.table()
	if err != nil || !table.Synced() || !slices.Contains(host.Stores, storeEndpoint(host.Address)) {
		return 0
	}
	eligible := 1
	for _, h := range table.Others() {
		if !table.Restricted(h.ID) && (canBeMember(h, host.Address) || slices.Contains(host.Stores, storeEndpoint(h.Address))) {
			eligible++
		}
	}
	return members.Wanted(eligible)
}

// Answers reports whether the host with the given ID proves its identity at an address.
func (m *Manager) Answers(ctx context.Context, id string, at netip.Addr) bool {
	return m.dir.Answers(ctx, ca.Host{ID: id, Address: at})
}

// Health returns the state of etcd and of this host's certificates; nil outside a cluster.
func (m *Manager) Health(ctx context.Context) *membership.Health {
	host, access := m.current.Credentials()
	if host == nil {
		return nil
	}
	out := new(membership.Health)
	if certificate, err := m.dir.Certificate(); err == nil {
		out.Starts, out.Expires = certificate.NotBefore, certificate.NotAfter
	}
	if certificate, err := m.dir.AuthorityCertificate(); err == nil {
		out.CAStarts, out.CAExpires = certificate.NotBefore, certificate.NotAfter
	}
	held := m.current.Held()
	if held == nil {
		var group sync.WaitGroup
		group.Go(func() { out.Learners = m.learners(ctx, host, access) })
		out.Members = members.Survey(ctx, host, access)
		out.Standby = m.standbyHealth(host)
		group.Wait()
	} else if !isDamage(held) {
		out.Held = held
	}
	out.Wanted = m.wantedMembers(host)
	out.Loopback = host.Loopback
	out.Damage, out.Failure = m.damagedFiles(), m.memberFailure()
	for i, member := range out.Members {
		if member.Address == host.Address && out.Failure != nil {
			out.Members[i].Err = fmt.Errorf("it is not running: %w", out.Failure.Err)
		}
	}
	answered := slices.ContainsFunc(out.Members, func(member membership.MemberHealth) bool { return member.Err == nil })
	isolated := !answered && (held == nil || errors.As(held, new(strandedError)))
	if isolated && !host.NAT && !membership.IsLocal(m.Network, host.LinkAddress()) {
		out.Moved = &membership.Moved{From: host.LinkAddress(), Member: m.hasData(host), OnlyMember: m.hasData(host) && len(host.Stores) == 1}
	}
	if e := m.Daemon.Engine(); e != nil && host.ID != "" && host.ID != e.ID() {
		out.FormerID = host.ID
	}
	return out
}

// learners returns the etcd members that do not vote yet. It asks each overdue learner why it is not ready.
func (m *Manager) learners(ctx context.Context, host *membership.Host, access membership.Access) (out []membership.Learner) {
	for _, member := range *cmp.Or(m.listed.Load(), new([]members.Member)) {
		if member.Learner {
			out = append(out, membership.Learner{Address: member.Address, Since: member.Since})
		}
	}
	_, keyErr := m.dir.Authority()
	var group sync.WaitGroup
	for i, learner := range out {
		if !host.Worker && time.Since(learner.Since) > membership.LearnerTime {
			group.Go(func() { out[i].Err = members.JudgeLearner(ctx, learner.Address, access, 0, keyErr == nil) })
		}
	}
	group.Wait()
	return out
}

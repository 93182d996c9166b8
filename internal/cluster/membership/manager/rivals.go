package manager

import (
	"context"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/docker/libnetwork/internal/cluster/membership"
	"github.com/docker/libnetwork/internal/cluster/membership/lineage"
	"github.com/docker/libnetwork/internal/cluster/membership/members"
)

// maxSuspects is how many hosts besides the present and former etcd members are asked whether they run a member.
const maxSuspects = 32

// Forks returns the etcd data that this host has set aside, and the members that run a cluster of their own. It
// contacts other hosts and reads whole copies, so it is for doctor, not for metrics.
func (m *Manager) Forks(ctx context.Context) (out membership.Forks) {
	var group sync.WaitGroup
	group.Go(func() { out.Copies = m.compareCopies(ctx, m.clusterContent) })
	if host, access := m.current.Credentials(); host != nil && !host.Worker && m.current.Held() == nil {
		out.HasData = m.hasData(host)
		out.Rivals, out.Obeyed = m.rivals(ctx, host, access)
		m.compareRivals(ctx, out.Rivals, out.Obeyed.IsValid())
	}
	group.Wait()
	return out
}

// rivals detects a split brain: it returns the etcd members that have quorum apart from this host's cluster. obeyed is a member of this
// host's own cluster that has quorum, or the zero Addr.
func (m *Manager) rivals(ctx context.Context, host *membership.Host, access membership.Access) (out []membership.Rival, obeyed netip.Addr) {
	question := lineage.Question{Known: host.Known, Confirm: true}
	administrators := m.administrators()
	suspects := slices.Concat(m.Members(), host.Peers, administrators[:min(len(administrators), maxSuspects)])
	reports := askMembers(ctx, suspects, access, question)
	var strangers []netip.Addr // a member that was reverted may know no other host
	for _, at := range m.Members() {
		if reports[at] != nil {
			strangers = append(strangers, reports[at].Strangers...)
		}
	}
	strangers = slices.DeleteFunc(strangers, func(at netip.Addr) bool { return slices.Contains(suspects, at) })
	maps.Copy(reports, askMembers(ctx, strangers[:min(len(strangers), maxSuspects)], access, question))
	for _, at := range m.Members() {
		preferred := !obeyed.IsValid() || at == host.Address
		if r := reports[at]; r != nil && r.Quorum && r.Successor && preferred {
			obeyed = at
		}
	}
	for _, at := range slices.SortedFunc(maps.Keys(reports), netip.Addr.Compare) {
		report := reports[at]
		if !report.Quorum || (obeyed.IsValid() && report.Successor && report.Known.Equal(reports[obeyed].Known)) {
			continue
		}
		rival := membership.Rival{Address: at, Newer: report.Successor}
		if obeyed.IsValid() {
			answer, err := members.Ask(ctx, obeyed, access, lineage.Question{Known: report.Known, Confirm: true})
			if err != nil || (answer.Successor && rival.Newer) { // it is the same cluster
				continue
			}
			rival.Older = answer.Successor
		}
		out = append(out, rival)
	}
	return out, obeyed
}

// compareRivals fills in the changes that only one side of a split has. Without quorum, this host's side is known only from its
// standby backup. A rival that does not admit this host cannot be read.
func (m *Manager) compareRivals(ctx context.Context, rivals []membership.Rival, quorum bool) {
	if len(rivals) == 0 {
		return
	}
	var own *lineage.Content
	if quorum {
		own, _ = m.clusterContent(ctx) // nil after an error
	} else if dump, _ := m.dir.Standby().SavedDump(); dump != nil {
		own = dump.Content()
	}
	if own == nil {
		return
	}
	var group sync.WaitGroup
	for i := range rivals {
		group.Go(func() {
			if theirs, err := m.contentAt(ctx, rivals[i].Address); err == nil {
				rivals[i].Compared = true
				rivals[i].OnlyHere, rivals[i].OnlyThere = theirs.Lacks(own, time.Now(), true), own.Lacks(theirs, time.Now(), true)
			}
		})
	}
	group.Wait()
}

// contentAt reads the networks, services, policies and hosts from one etcd member, even if its data is outdated or has forked.
func (m *Manager) contentAt(ctx context.Context, member netip.Addr) (*lineage.Content, error) {
	_, access := m.current.Credentials()
	client, err := members.Open(&membership.Host{Stores: storeEndpoints(member)}, access.Knowing(lineage.Known{}))
	if err != nil {
		return nil, err
	}
	defer client.Close()
	dump, err := client.Dump(ctx, lineage.DeclaredPrefixes()...)
	if err != nil {
		return nil, err
	}
	return dump.Content(), nil
}

// askMembers returns the reports of the given hosts that run an etcd member and answer in time.
func askMembers(ctx context.Context, hosts []netip.Addr, access membership.Access, question lineage.Question) map[netip.Addr]*lineage.Report {
	hosts = slices.Compact(slices.SortedFunc(slices.Values(hosts), netip.Addr.Compare))
	reports := make([]*lineage.Report, len(hosts))
	var group sync.WaitGroup
	for i, at := range hosts {
		group.Go(func() { reports[i], _ = members.Ask(ctx, at, access, question) }) // nil after an error
	}
	group.Wait()
	out := make(map[netip.Addr]*lineage.Report)
	for i, report := range reports {
		if report != nil {
			out[hosts[i]] = report
		}
	}
	return out
}

// isRival reports whether this host's cluster has quorum, but has missed a recovery, restore or membership change that the given join
// server knows. Joining that server then heals a split brain. A server with merely older data does not count, so that a stale join
// command cannot take a host out of a healthy cluster.
func (m *Manager) isRival(ctx context.Context, server string) bool {
	standing, err := m.dir.AskStanding(ctx, server)
	if err != nil {
		return false
	}
	host, access := m.current.Credentials()
	for at, report := range askMembers(ctx, m.Members(), access, lineage.Question{Known: host.Known, Confirm: true}) {
		if report.Quorum && report.Successor {
			answer, err := members.Ask(ctx, at, access, lineage.Question{Known: standing.Known, Confirm: true})
			return err == nil && answer.Quorum && !answer.Successor
		}
	}
	return false
}

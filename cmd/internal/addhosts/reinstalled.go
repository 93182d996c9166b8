package addhosts

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/util/shellcmd"
)

// A reinstalled host is in no cluster, but the cluster still lists its address. The plan recovers the cluster if the
// host's loss has cost quorum, removes the old entry, and joins the host.

// workerMark exists on a reinstalled worker between the removal of its old entry and its join, when nothing else records
// its role. survey.sh reads it.
const workerMark = "/var/lib/libnetwork/was-worker"

// findOldEntry returns the entry that h had in a cluster before it was reinstalled: one that has an address of h, and
// does not belong to a running host. If h has an --address, only that address counts.
func (f *fleet) findOldEntry(cluster []httpapi.Host, h *host) (httpapi.Host, bool) {
	requested, _ := h.facts.resolveAddress(h.addressFlag) // zero without a valid --address; the plan reports errors
	for _, entry := range cluster {
		otherAddressRequested := h.addressFlag != "" && entry.Address != requested
		if !entry.Address.IsValid() || f.isAlive(entry) || otherAddressRequested {
			continue
		}
		if h.facts.linkOf(entry.Address) != "" {
			return entry, true
		}

		// Behind 1:1 NAT the address is on no interface. But it could also be mistyped, or belong to a host that routes
		// for h, so the entry's daemon must not be running either.
		if entry.Address == cmp.Or(requested, h.natAddress) && entry.Daemon != httpapi.DaemonRunning {
			return entry, true
		}
	}
	return httpapi.Host{}, false
}

// isAlive reports whether the host of an entry answers liveness probes, or has answered the survey.
func (f *fleet) isAlive(entry httpapi.Host) bool {
	return entry.Status == httpapi.HostUp || slices.ContainsFunc(f.allHosts(), func(h *host) bool {
		return h.facts.id == entry.ID && h.inCluster()
	})
}

// chooseInviter returns the host whose cluster the others join. That is the local host, unless it was reinstalled. Then
// it is a named host of its former cluster: preferably an etcd member, and a worker only as a last resort.
func (f *fleet) chooseInviter() *host {
	inviter := f.local
	if f.local.inCluster() {
		return inviter
	}

	for _, h := range f.named {
		if _, listsLocalHost := f.findOldEntry(h.cluster, f.local); !listsLocalHost {
			continue
		}
		if isEtcdMember := h.ownEntry().Store; isEtcdMember {
			return h
		}
		isFirstCandidate := inviter == f.local
		if isFirstCandidate || inviter.ownEntry().Worker {
			inviter = h
		}
	}
	return inviter
}

// findReinstalledHosts sets p.oldEntries, and takes those entries out of p.others.
func (p *planner) findReinstalledHosts() {
	p.oldEntries = make(map[*host]httpapi.Host)
	for _, h := range p.hostsToSetUp() {
		if h.inCluster() {
			continue
		}
		if entry, found := p.findOldEntry(p.inviter.cluster, h); found {
			p.oldEntries[h] = entry
		}
	}

	var remaining []*host
	for _, h := range p.others {
		if !p.isOldEntry(h.ownEntry()) {
			remaining = append(remaining, h)
		}
	}
	p.others = remaining
}

// isOldEntry reports whether a cluster entry was left behind by a host that has been reinstalled.
func (p *planner) isOldEntry(entry httpapi.Host) bool {
	for _, old := range p.oldEntries {
		if old.ID == entry.ID {
			return true
		}
	}
	return false
}

// needsRecovery reports whether all etcd members other than the inviter were reinstalled. Only then is a recovery both
// necessary and safe: a member that is merely unreachable may have newer data.
func (p *planner) needsRecovery() bool {
	anyMemberLost := false
	for _, entry := range p.inviter.cluster {
		isOtherEtcdMember := entry.Store && !entry.Self
		if !isOtherEtcdMember {
			continue
		}
		if !p.isOldEntry(entry) {
			return false
		}
		anyMemberLost = true
	}
	return anyMemberLost
}

// planRecovery plans "dnet cluster recover" on the inviter, if all other etcd members were reinstalled.
func (p *planner) planRecovery() {
	if !p.needsRecovery() {
		return
	}
	p.addStep(step{
		host:         p.inviter,
		needsConsent: true,
		text:         "recover the cluster, which has lost quorum; changes that this host never received are rolled back",
		script:       "dnet cluster recover",
	})

	if p.inviter.ownEntry().Store {
		return // the inviter was an etcd member already, so the remaining hosts reconnect by themselves
	}
	for _, entry := range p.inviter.cluster {
		if !entry.Self && !p.isOldEntry(entry) {
			p.notef(`%s must join again afterwards: run "dnet cluster token" on %s, and the printed command on %[1]s`,
				entry.Name, p.inviter.name)
		}
	}
}

// planRemoval plans the removal of a reinstalled host's old entry from the cluster.
func (p *planner) planRemoval(h *host) {
	old, found := p.oldEntries[h]
	if !found {
		return
	}
	// An entry with the host's current ID was left by an interrupted join. The next join reuses it, unless it is
	// an etcd member's.
	if old.ID == h.facts.id && !old.Store {
		return
	}

	if old.Worker {
		p.addStep(step{host: h, text: "note that it was a worker", script: ": > " + workerMark})
	}
	p.addStep(step{
		host:         p.inviter,
		needsConsent: true,
		text:         fmt.Sprintf("remove the old entry of %s (%.12s at %s), which was reinstalled", h.name, old.ID, old.Address),
		script:       shellcmd.Line("dnet cluster rm --force", old.ID),
		quiet:        true, // it warns of too few hosts, which the join corrects
	})
	p.notef("%s: if it was not reinstalled, mount its data directory instead, and restart its daemon", h.name)
}

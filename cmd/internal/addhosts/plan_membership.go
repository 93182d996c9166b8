package addhosts

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/docker/libnetwork/internal/util/shellcmd"
)

// checkMembership returns an error if a host's ID or current cluster keeps it from being in the inviter's cluster.
func (p *planner) checkMembership(h *host) error {
	id := h.facts.id
	hosts := p.hostsToSetUp()
	earlierHosts := hosts[:slices.Index(hosts, h)] // so that a duplicate is reported once
	for _, other := range earlierHosts {
		if id != "" && id == other.facts.id {
			return fmt.Errorf("it has the ID of %s; name each host once, and on a cloned machine purge dnet first", other.name)
		}
	}

	canCompareHostLists := h.inCluster() && p.inviter.err == nil
	switch {
	case !h.facts.daemonRuns() && h.facts.hasCredentials:
		// Only its daemon can tell to which cluster the credentials belong.
		return errors.New("it has been in a cluster, and its daemon does not answer; start that, and run this command again")
	case h == p.inviter:
		return p.checkInviter()
	case !canCompareHostLists:
		return nil
	case !p.inviter.listsHost(h):
		return p.explainOtherCluster(h)
	case h.hasQuorum() && !h.listsHost(p.inviter): // without quorum, its list may be out of date
		return fmt.Errorf("its cluster has removed %s; for the steps to join again, run on %[1]s: dnet doctor", p.inviter.name)
	}
	return nil
}

// explainOtherCluster returns the refusal for a host that is in a cluster, but that the inviter does not list. Advising
// it to leave is the last resort, because it may hold the only remaining containers and data of its cluster.
func (p *planner) explainOtherCluster(h *host) error {
	_, listsLocalHost := p.findOldEntry(h.cluster, p.local)
	localClusterIsUnused := len(p.local.cluster) == 1 && p.local.ownEntry().Endpoints == 0

	switch {
	case h.listsHost(p.inviter):
		return errors.New("it was removed from this cluster; for the steps to join again, run there: dnet doctor")
	case listsLocalHost && localClusterIsUnused:
		return fmt.Errorf("its cluster lists %s from before a reinstall, and %[1]s has created another since; "+
			"to give up that new cluster, run on %[1]s: dnet cluster leave", p.nameLocalHost())
	case !h.hasQuorum():
		return errors.New("it is in another cluster, which has no quorum; to repair that first, run there: dnet doctor")
	case !p.inviter.inCluster() && p.isOutside():
		return fmt.Errorf("it is in another cluster, and %s is in none; to add %[1]s to that cluster, run: %s",
			p.local.name, shellcmd.New("dnet cluster add", p.local.name).Flag("--host", "ssh://"+h.name))
	case !p.inviter.inCluster():
		return errors.New("it is in another cluster, and this host is in none; to add this host to that cluster, run there: " +
			shellcmd.Line("dnet cluster add", p.local.name))
	case listsLocalHost || h.ownEntry().Endpoints > 0:
		return errors.New("it is in another cluster, which is in use; to retire it from that cluster, " +
			"first move its services and their data to other hosts, and then run there: dnet cluster leave")
	}
	return errors.New("it is in another cluster; to take it out, run there: dnet cluster leave")
}

// nameLocalHost returns what a message calls the local host.
func (f *fleet) nameLocalHost() string {
	if f.isOutside() {
		return f.local.name
	}

	return "this host"
}

// checkInviter returns an error if the inviter cannot admit other hosts.
func (p *planner) checkInviter() error {
	self := p.inviter.ownEntry()
	if p.needsRecovery() {
		if self.Worker || self.NAT {
			return errors.New("its cluster has lost all etcd members, and a worker or a host behind NAT cannot recover it; " +
				"use an administrator host; if none is left, restore a backup; see: dnet cluster restore --help")
		}
		return nil // the planned recovery restores quorum, with the inviter as the only etcd member
	}
	if !p.inviter.hasQuorum() {
		return errors.New("its cluster has no quorum; name all reinstalled hosts in this command, or see there: dnet doctor")
	}

	// A join needs a token, which only an etcd member can create.
	anyJoins := slices.ContainsFunc(p.added, func(h *host) bool { return !h.inCluster() })
	willBeEtcdMember := self.Store || !p.inviter.inCluster() // a host in no cluster creates one
	if willBeEtcdMember || !anyJoins {
		return nil
	}
	return p.explainInviterIsNoMember()
}

// explainInviterIsNoMember returns the refusal for an inviter that is no etcd member, with the hosts to use instead.
func (p *planner) explainInviterIsNoMember() error {
	var members []string
	for _, entry := range p.inviter.cluster {
		isEtcdMember := entry.Store
		if isEtcdMember && !p.isOldEntry(entry) {
			members = append(members, entry.Name)
		}
	}
	if len(members) == 0 {
		return errors.New("its cluster uses an external store; give the new hosts the same store in their configuration")
	}
	if p.inviter != p.local { // the local host was reinstalled, so the inviter is chosen among the named hosts
		return errors.New("only an etcd member can add hosts; also name " + strings.Join(members, " or "))
	}
	if p.isOutside() {
		return errors.New("only an etcd member can add hosts; give --host the login of " + strings.Join(members, " or "))
	}
	return errors.New("only an etcd member can add hosts; run this command on " + strings.Join(members, " or "))
}

// planJoins plans to create the cluster if there is none, to remove reinstalled hosts' old entries, and to join each
// added host.
func (p *planner) planJoins() {
	if !p.inviter.inCluster() {
		p.planInit()
	}
	// An old entry could be chosen as an etcd member, so all of them go before the first join.
	for _, h := range p.added {
		p.planRemoval(h)
	}
	for _, h := range p.added {
		if !h.inCluster() {
			p.planJoin(h)
		}
	}
}

// planInit plans "dnet cluster init" on the local host.
func (p *planner) planInit() {
	address := p.addresses[p.local]
	command := shellcmd.New("dnet cluster init").Flag("--address", address.String())
	s := step{host: p.local, text: "create the cluster as " + address.String(), script: command.String() + " >/dev/null"}

	// While the token of "init" is valid, doctor would advise opening the cluster ports to everyone.
	if p.isAlone() {
		s.script += "\ndnet cluster token --revoke"
	}

	// The NAT address is a guess from SSH connections. They do not prove that the router forwards the cluster's
	// ports too, so the user must confirm it.
	if p.local.addressFlag == "" && address == p.local.natAddress {
		s.text += ", which 1:1 NAT must forward to this host"
		s.needsConsent = true
	}
	p.addStep(s)
}

// planJoin plans "dnet cluster join" on a host. runStep supplies $server and $token. A reinstalled worker joins as a
// worker again, and then deletes the file that recorded its role.
func (p *planner) planJoin(h *host) {
	address := p.addresses[h].String()
	command := shellcmd.New("dnet cluster join").Flag("--address", address)
	s := step{
		host:     h,
		text:     "join as " + address,
		joins:    true,
		asWorker: p.oldEntries[h].Worker || h.facts.wasWorker,
		script:   `echo "$token" | ` + command.String() + ` "$server" -`,
	}

	if s.asWorker {
		s.text += ", again as a worker"
		s.script += "\nrm -f " + workerMark
	}
	p.addStep(s)
}

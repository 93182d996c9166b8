package placement

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/docker/libnetwork/cmd/internal/sshlogin"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/shellcmd"
	"github.com/docker/libnetwork/internal/util/spelling"
)

// This file judges the hosts that have not been surveyed. The cluster's records show their running containers, by name only.

// containerNumber ends the name that Compose gives a container. With --compatibility, it joins the parts with "_".
var containerNumber = regexp.MustCompile(`[-_]\d+$`)

// absentHost is a host that was not surveyed: it does not answer, is excluded by --without, or is not listed in compose.hosts.
type absentHost struct {
	name string
	// listed is true if compose.hosts lists the host. excused is true if --without names it.
	listed, excused bool
	// alive is true if it still answers the cluster's probes.
	alive bool
	// reinstalled is true if a new installation has taken its place. checkHosts then says how to add that.
	reinstalled bool
	// services and containers are the parts of the project that run on the host, according to the cluster's records. visitors are the host's
	// other containers on the project's networks.
	services, containers, visitors []string
}

// hasNameOrAddress reports whether word is the address or the name of a cluster host. Either name may omit the domain.
func hasNameOrAddress(member httpapi.Host, word string) bool {
	short := func(name string) string {
		first, _, _ := strings.Cut(name, ".")
		return first
	}
	return word == member.Address.String() || strings.EqualFold(word, member.Name) ||
		strings.EqualFold(word, short(member.Name)) || strings.EqualFold(short(word), member.Name)
}

// IsExcused reports whether one of the values of --without names this host.
func (h Host) IsExcused(without []string) bool {
	return slices.Contains(without, h.Name) || slices.Contains(without, h.nameOrAddress())
}

// serviceOfEndpoint returns the service of another host's endpoint. For a service that the file no longer has, that is a guess from the name.
func (p *Placement) serviceOfEndpoint(e httpapi.Endpoint) string {
	if !slices.Contains(slices.Collect(maps.Values(p.overlays)), e.Network) || e.ContainerName == "" {
		return ""
	}

	withDashes := func(name string) string { return strings.ReplaceAll(name, "_", "-") }
	stem := withDashes(containerNumber.ReplaceAllString(e.ContainerName, ""))
	guess, hasPrefix := strings.CutPrefix(stem, withDashes(p.project.Name)+"-")
	isGenerated := hasPrefix && containerNumber.MatchString(e.ContainerName)

	for _, name := range sortedKeys(p.services) {
		if e.ContainerName == p.services[name].ContainerName || (isGenerated && guess == withDashes(name)) {
			return name
		}
	}
	if isGenerated && slices.Contains(p.OwnNetworks(), e.Network) {
		return guess
	}

	return ""
}

// UnlistedHostsToSurvey returns the cluster hosts that are not listed in compose.hosts, but should be surveyed because they may hold
// parts of the project.
func (p *Placement) UnlistedHostsToSurvey(s Survey, without []string) []httpapi.Host {
	return filter(s.unsurveyedMembers(), func(member httpapi.Host) bool {
		isUnlisted := !p.hasLineFor(s, member) && !isNamedIn(member, without)
		return isUnlisted && mayAcceptLogin(member) && p.mayHoldProject(s, member)
	})
}

// unsurveyedMembers returns the other hosts of the cluster that have reported no facts.
func (s Survey) unsurveyedMembers() []httpapi.Host {
	return filter(s.Cluster.Hosts, func(member httpapi.Host) bool {
		return !member.Self && !slices.ContainsFunc(s.Hosts, func(h *Facts) bool { return h.ID == member.ID })
	})
}

func (p *Placement) hasLineFor(s Survey, member httpapi.Host) bool {
	return slices.ContainsFunc(p.Hosts, func(line Host) bool {
		return line.Name == member.Name || (s.findHost(line.Name) == nil && hasNameOrAddress(member, line.nameOrAddress()))
	})
}

// isNamedIn reports whether one of the words is a cluster host's name or address.
func isNamedIn(member httpapi.Host, words []string) bool {
	return slices.ContainsFunc(words, func(word string) bool { return hasNameOrAddress(member, word) })
}

// mayAcceptLogin reports whether a host may be up, and its name, which it has chosen itself, is a plain host name.
func mayAcceptLogin(member httpapi.Host) bool {
	isDown := member.Status == httpapi.HostDown && member.Daemon == httpapi.DaemonSilent
	login, err := sshlogin.Parse(member.Name)

	return !isDown && err == nil && login.Host == member.Name
}

// mayHoldProject reports whether a cluster host may have something that matters to a deployment.
func (p *Placement) mayHoldProject(s Survey, member httpapi.Host) bool {
	isRunning := map[string]bool{}
	for _, h := range s.Hosts {
		for _, c := range h.Containers {
			if c.State == "running" {
				isRunning[c.Service(p.project.Name)] = true
			}
		}
	}

	for name, service := range p.project.Services {
		if service.GetScale() > 0 && !isRunning[name] {
			return true // the service might start afresh, away from its data
		}
	}
	for key, n := range p.project.Networks {
		if bool(n.External) && !p.hasNetworkOption(key, optLocal) && len(p.hostsOnNetwork(key)) > 0 {
			return true // the host might have a bridge of that name
		}
	}

	return slices.ContainsFunc(s.Cluster.Endpoints, func(e httpapi.Endpoint) bool {
		return e.HostID == member.ID && slices.Contains(p.OwnNetworks(), e.Network)
	})
}

// findAbsentHosts returns the hosts that were not surveyed: first the hosts listed in compose.hosts, then the cluster's other hosts.
func (p *planner) findAbsentHosts() []*absentHost {
	members := p.unsurveyedMembers()

	var all, unmatched []*absentHost
	byID := map[string][]*absentHost{}

	for _, line := range p.Placement.Hosts {
		if p.findHost(line.Name) != nil {
			continue
		}

		a := &absentHost{name: line.Name, listed: true, excused: line.IsExcused(p.Without)}
		all = append(all, a)

		i := slices.IndexFunc(members, func(m httpapi.Host) bool { return isNamedIn(m, []string{line.Name, line.nameOrAddress()}) })
		if i < 0 {
			unmatched = append(unmatched, a)
			continue
		}
		byID[members[i].ID] = []*absentHost{a}
		a.excused = a.excused || slices.Contains(p.Without, members[i].Name)
	}

	for _, member := range members {
		excused := isNamedIn(member, p.Without)

		if byID[member.ID] == nil && !excused { // a line with an alias of ssh could be any host
			byID[member.ID] = unmatched
		}
		if byID[member.ID] == nil {
			a := &absentHost{name: member.Name, excused: excused, reinstalled: p.isReinstalled(member)}
			byID[member.ID] = []*absentHost{a}
			all = append(all, a)
		}
		if len(byID[member.ID]) == 1 {
			byID[member.ID][0].alive = member.Status == httpapi.HostUp
		}
	}

	p.addRecordedContainers(byID)

	return all
}

// isReinstalled reports whether a host that is not in the cluster answers under a member's name or address.
func (p *planner) isReinstalled(member httpapi.Host) bool {
	return slices.ContainsFunc(p.Placement.Hosts, func(line Host) bool {
		h := p.findHost(line.Name)
		isOutside := h != nil && p.findMember(h) == nil
		return isOutside && isNamedIn(member, []string{line.Name, line.nameOrAddress()})
	})
}

// addRecordedContainers notes which containers the absent hosts have, by the IDs of those hosts.
func (p *planner) addRecordedContainers(byID map[string][]*absentHost) {
	for _, e := range p.Cluster.Endpoints {
		for _, a := range byID[e.HostID] {
			if service := p.serviceOfEndpoint(e); service != "" {
				addOnce(&a.services, service)
				addOnce(&a.containers, e.ContainerName)
			} else if e.ContainerName != "" && slices.Contains(p.OwnNetworks(), e.Network) {
				addOnce(&a.visitors, e.ContainerName)
			}
		}
	}
}

// actsOnService reports whether the command acts on a service. A command that names no services acts on all of them, including services that were
// deleted from the Compose file.
func (p *planner) actsOnService(service string) bool {
	return len(p.Named) == 0 || slices.Contains(p.Services, service)
}

// checkUnlistedHosts refuses the command if one of its services runs on a host that is not listed in compose.hosts, unless
// --without names that host.
func (p *planner) checkUnlistedHosts() {
	for _, a := range p.findAbsentHosts() {
		if a.listed || a.excused || a.reinstalled {
			continue
		}

		switch {
		case slices.ContainsFunc(a.services, p.actsOnService):
			p.refuseUnlistedHost(a.name, slices.Sorted(slices.Values(a.containers)))
		case len(a.containers)+len(a.visitors) > 0:
			p.warn("%s has no line in %s, and has containers on the project's networks: %s",
				a.name, FileName, joinWithCommas(slices.Concat(a.containers, a.visitors)))
		}
	}
}

func (p *planner) refuseUnlistedHost(host string, names []string) {
	p.refuse("project %s has containers on %s (%s), which %s does not name; list that host without services for one run\n"+
		"if the host is down, run: %s; if it is gone for good, run: %s\n"+
		"if they belong to another project of that name, give this one another with --project-name",
		p.project.Name, host, joinWithCommas(names), FileName, p.commandWithout(host), shellcmd.Line("dnet cluster rm", host))
}

// checkWithoutFlags refuses a value of --without that names no other host.
func (p *planner) checkWithoutFlags() {
	var known []string
	for _, l := range p.Placement.Hosts {
		known = append(known, l.Name)
	}

	for _, word := range p.Without {
		i := slices.IndexFunc(p.Cluster.Hosts, func(m httpapi.Host) bool { return hasNameOrAddress(m, word) })
		switch {
		case i >= 0 && p.Cluster.Hosts[i].Self:
			p.refuseAs(cnm.Invalid, "--without %q: that is this host; run the command on another", word)
		case i < 0 && !slices.ContainsFunc(p.Placement.Hosts, func(l Host) bool { return l.IsExcused([]string{word}) }):
			p.refuseAs(cnm.Invalid, "--without %q: neither %s nor the cluster has that host; %s",
				word, FileName, spelling.Hint(word, known))
		}
	}
}

// checkAbsentHosts decides whether "up" can go on without the hosts that were not surveyed.
func (p *planner) checkAbsentHosts() {
	p.checkWithoutFlags()

	absentees := filter(p.findAbsentHosts(), func(a *absentHost) bool { return a.listed || a.excused })
	for _, a := range absentees {
		p.checkAbsentHost(a)
	}
	if p.Err() != nil {
		return
	}

	for _, name := range p.Services {
		for _, a := range absentees {
			p.checkMoveFromAbsent(a, p.services[name])
		}
	}
}

// checkAbsentHost refuses to go on without a host that has one of the services, unless --without names it.
func (p *planner) checkAbsentHost(a *absentHost) {
	services := p.ServicesOn(a.name, p.Services)
	_, isService := p.services[a.name]

	switch {
	case a.excused:
		p.warnOfAbsent(a, services)
	case isService && len(p.ServicesOn(a.name, p.All())) == 0:
		p.refuseAs(cnm.Unavailable, "%w\n%s is also a service's name; in %s, a service follows its host on the same line",
			p.Unreachable[a.name], a.name, FileName)
	case len(services) > 0 || slices.ContainsFunc(a.services, p.actsOnService):
		p.refuseAs(cnm.Unavailable, "%w\nto deploy to the other hosts, run: %s",
			p.Unreachable[a.name], p.commandWithout(a.name))
	default:
		p.warn("%s does not answer, and is left out because it has none of these services", a.name)
	}
}

func (p *planner) warnOfAbsent(a *absentHost, services []string) {
	catchUp := p.Command("up")
	if p.Rollback != nil {
		catchUp = p.Command(append([]string{"rollback"}, p.Rollback.Services...)...)
	}

	if len(services) > 0 {
		p.warn("%s is left out, and keeps its version of %s; when it is back, run: %s", a.name, joinWithCommas(services), catchUp)
	}
	for _, name := range services {
		if len(p.reachableHostsOf(name)) == 0 {
			p.warn("service %q has no other host, and is not deployed", name)
		}
	}

	for _, name := range a.services {
		if p.actsOnService(name) && !p.Runs(a.name, name) {
			p.warn("if %s returns, its old copy of %q runs again until the next up; keep a line for that host in %s until then",
				a.name, name, FileName)
			if a.alive {
				p.warn("%s still answers the cluster's probes, so its copy of %q is probably running now; stop it there", a.name, name)
			}
		}
	}
}

// checkMoveFromAbsent refuses to start a service from scratch if its data may be on an absent host. The cluster keeps no records of the
// containers of a host that was shut down, so a host with no recorded service may have run any of them.
func (p *planner) checkMoveFromAbsent(a *absentHost, s types.ServiceConfig) {
	if !p.mayMoveFromAbsent(a, s.Name) {
		return
	}

	writes := slices.ContainsFunc(s.Volumes, p.holdsHostLocalData)
	mayLeave := slices.Contains(p.LeaveData, s.Name)

	next := *p
	if !a.excused {
		next.Without = append(slices.Clone(p.Without), a.name)
	}
	advice := "to start it without that data, run: " + next.upCommand("--leave-data", s.Name)

	if slices.Contains(a.services, s.Name) {
		if writes && !mayLeave {
			p.refuse("service %q would leave its data on %s, which is left out; %s", s.Name, a.name, advice)
		}
		return
	}

	hasVolumeOnNewHost := slices.ContainsFunc(p.reachableHostsOf(s.Name), func(h *Facts) bool {
		return slices.ContainsFunc(s.Volumes, func(v types.ServiceVolumeConfig) bool { return p.hasVolume(h, v) })
	})
	if hasVolumeOnNewHost && !mayLeave {
		return
	}

	isDeployed := slices.ContainsFunc(p.Hosts, func(h *Facts) bool { return len(h.Services(p.project.Name)) > 0 })
	if writes && !mayLeave && (a.excused || isDeployed) {
		p.refuse("service %q has no container yet, and may have its data on %s, which cannot be asked; %s", s.Name, a.name, advice)
	} else if a.excused || writes {
		p.warn("if %s has an old copy of %q, that runs again when the host returns, until the next up", a.name, s.Name)
	}
}

// mayMoveFromAbsent reports whether a service is about to get its first container, and may have run on an absent host.
func (p *planner) mayMoveFromAbsent(a *absentHost, service string) bool {
	exists := p.hasContainerAnywhere(service)
	startsElsewhere := len(p.reachableHostsOf(service)) > 0 && !p.Runs(a.name, service)

	mayBeRenamed := slices.ContainsFunc(a.services, func(name string) bool { return !slices.Contains(p.All(), name) })
	mayHaveRun := slices.Contains(a.services, service) || mayBeRenamed || len(a.services) == 0

	return !exists && startsElsewhere && mayHaveRun
}

// UnreachableError describes a host that does not answer.
func UnreachableError(host string, cause error) error {
	return cnm.E("", cnm.Unavailable, fmt.Errorf("%s does not answer: %w", host, cause))
}

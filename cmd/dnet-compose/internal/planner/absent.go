package planner

import (
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/spelling"
)

// This file judges the hosts that have not been surveyed. The cluster's records show their running containers, by name
// only.

// containerNumber ends the name that Compose gives a container. With --compatibility, it joins the parts with "_".
var containerNumber = regexp.MustCompile(`[-_]\d+$`)

// absentHost is a host that was not surveyed: it does not answer, is excluded by --without, or is not listed in
// compose.hosts.
type absentHost struct {
	name string
	// listed is true if compose.hosts lists the host. excused is true if --without names it.
	listed, excused bool
	// reinstalled is true if a new installation has taken its place. checkHosts then says how to add that.
	reinstalled bool
	// services and containers are the parts of the project that run on the host, according to the cluster's records.
	// visitors are the host's other containers on the project's networks.
	services, containers, visitors []string
}

// serviceOfEndpoint returns the project's service to which an endpoint's container belongs, or "". The cluster records
// only the container's name, which is either a container_name or PROJECT-SERVICE-NUMBER. The result may be a service
// that the Compose file no longer has.
func (p *planner) serviceOfEndpoint(endpoint httpapi.Endpoint) string {
	isOnProjectNetwork := slices.Contains(slices.Collect(maps.Values(p.overrides.Overlays)), endpoint.Network)
	if !isOnProjectNetwork || endpoint.ContainerName == "" {
		return ""
	}

	withDashes := func(name string) string { return strings.ReplaceAll(name, "_", "-") }
	stem := withDashes(containerNumber.ReplaceAllString(endpoint.ContainerName, ""))
	guess, hasPrefix := strings.CutPrefix(stem, withDashes(p.project.Name)+"-")
	isGenerated := hasPrefix && containerNumber.MatchString(endpoint.ContainerName)

	for _, name := range lists.SortedKeys(p.project.Services) {
		if endpoint.ContainerName == p.project.Services[name].ContainerName || (isGenerated && guess == withDashes(name)) {
			return name
		}
	}

	// The file has no such service. Trust the name only on a network that the project creates, because other projects
	// use an external one too.
	if isGenerated && slices.Contains(p.project.OwnNetworks(), endpoint.Network) {
		return guess
	}

	return ""
}

// findAbsentHosts returns the hosts that were not surveyed: first the hosts listed in compose.hosts, then the cluster's
// other hosts.
func (p *planner) findAbsentHosts() []*absentHost {
	members := p.UnsurveyedMembers()

	var all, unmatchedLines []*absentHost
	// A line that matches no member may be an SSH alias of any, so a member can have several candidates.
	byMemberID := map[string][]*absentHost{}

	// Match the lines of compose.hosts that have not answered with the members.
	for _, line := range p.project.Hosts {
		if p.FindHost(line.Name) != nil {
			continue
		}

		absent := &absentHost{name: line.Name, listed: true, excused: line.IsExcused(p.Without)}
		all = append(all, absent)

		i := slices.IndexFunc(members, func(m httpapi.Host) bool {
			return survey.IsNamedIn(m, []string{line.Name, line.NameOrAddress()})
		})
		if i < 0 {
			unmatchedLines = append(unmatchedLines, absent)
			continue
		}
		byMemberID[members[i].ID] = []*absentHost{absent}
		absent.excused = absent.excused || slices.Contains(p.Without, members[i].Name)
	}

	// A member without a line counts as each of the unmatched lines, or else as an unlisted host. One that
	// --without names always gets its own entry, so that its containers are not held against those lines.
	for _, member := range members {
		excused := survey.IsNamedIn(member, p.Without)

		if byMemberID[member.ID] == nil && !excused {
			byMemberID[member.ID] = unmatchedLines
		}
		if byMemberID[member.ID] == nil {
			absent := &absentHost{name: member.Name, excused: excused, reinstalled: p.isReinstalled(member)}
			byMemberID[member.ID] = []*absentHost{absent}
			all = append(all, absent)
		}
	}

	p.addRecordedContainers(byMemberID)

	return all
}

// isReinstalled reports whether a host that is not in the cluster answers under a member's name or address.
func (p *planner) isReinstalled(member httpapi.Host) bool {
	return slices.ContainsFunc(p.project.Hosts, func(line project.Host) bool {
		h := p.FindHost(line.Name)
		isOutside := h != nil && p.FindMember(h) == nil
		return isOutside && survey.IsNamedIn(member, []string{line.Name, line.NameOrAddress()})
	})
}

// addRecordedContainers fills in the services, containers and visitors of absent hosts from the cluster's endpoints.
// byMemberID has the absent hosts that each member of the cluster may be.
func (p *planner) addRecordedContainers(byMemberID map[string][]*absentHost) {
	for _, endpoint := range p.Cluster.Endpoints {
		for _, absent := range byMemberID[endpoint.HostID] {
			if service := p.serviceOfEndpoint(endpoint); service != "" {
				lists.AddOnce(&absent.services, service)
				lists.AddOnce(&absent.containers, endpoint.ContainerName)
			} else if endpoint.ContainerName != "" && slices.Contains(p.project.OwnNetworks(), endpoint.Network) {
				lists.AddOnce(&absent.visitors, endpoint.ContainerName)
			}
		}
	}
}

// actsOnService reports whether the command acts on a service. A command that names no services acts on all of them,
// including services that were deleted from the Compose file.
func (p *planner) actsOnService(service string) bool {
	return len(p.Named) == 0 || slices.Contains(p.Services, service)
}

// checkUnlistedHosts refuses the command if one of its services runs on a host that is not listed in compose.hosts,
// unless --without names that host.
func (p *planner) checkUnlistedHosts() {
	for _, absent := range p.findAbsentHosts() {
		// checkAbsentHosts deals with listed and excused hosts, and checkHosts with reinstalled ones.
		if absent.listed || absent.excused || absent.reinstalled {
			continue
		}

		switch {
		case slices.ContainsFunc(absent.services, p.actsOnService):
			p.refuseUnlistedHost(absent.name, slices.Sorted(slices.Values(absent.containers)))
		case len(absent.containers)+len(absent.visitors) > 0:
			p.Warn("%s has no line in %s, and has containers on the project's networks: %s",
				absent.name, p.project.FileName(), lists.Join(slices.Concat(absent.containers, absent.visitors)))
		}
	}
}

// refuseUnlistedHost refuses the command because a host outside compose.hosts has the named containers or services.
func (p *planner) refuseUnlistedHost(host string, names []string) {
	p.Refuse("project %s has containers on %s (%s), which %s does not name; "+
		"to remove them, list that host without services, and run up once\n"+
		"if the host is down, run: %s; if it is gone for good, run: %s\n"+
		"if they belong to another project of that name, give this one another with --project-name",
		p.project.Name, host, lists.Join(names), p.project.FileName(),
		p.commandWithout(host), p.Cluster.Command("cluster rm", host))
}

// checkWithoutFlags refuses a value of --without that names no other host.
func (p *planner) checkWithoutFlags() {
	listedNames := lists.Map(p.project.Hosts, func(line project.Host) string { return line.Name })

	for _, value := range p.Without {
		i := slices.IndexFunc(p.Cluster.Hosts, func(m httpapi.Host) bool { return survey.HasNameOrAddress(m, value) })
		isMember := i >= 0
		matchesLine := func(line project.Host) bool { return line.IsExcused([]string{value}) }

		switch {
		case isMember && p.Cluster.Hosts[i].Self:
			p.RefuseAs(cnm.Invalid, "--without %q: that is this host; run the command on another", value)
		case !isMember && !slices.ContainsFunc(p.project.Hosts, matchesLine):
			p.RefuseAs(cnm.Invalid, "--without %q: neither %s nor the cluster has that host; %s",
				value, p.project.FileName(), spelling.Hint(value, listedNames))
		}
	}
}

// checkAbsentHosts decides whether "up" can go on without the hosts that were not surveyed.
func (p *planner) checkAbsentHosts() {
	p.checkWithoutFlags()

	// checkUnlistedHosts deals with the other absent hosts.
	absentHosts := lists.Filter(p.findAbsentHosts(), func(absent *absentHost) bool { return absent.listed || absent.excused })
	for _, absent := range absentHosts {
		p.checkAbsentHost(absent)
	}
	if p.Err() != nil { // moves matter only once the command may go on without these hosts
		return
	}

	for _, name := range p.Services {
		for _, absent := range absentHosts {
			p.checkMoveFromAbsent(absent, p.project.Services[name])
		}
	}
}

// checkAbsentHost refuses to go on without a host that has one of the services, unless --without names it.
func (p *planner) checkAbsentHost(absent *absentHost) {
	services := p.project.ServicesOn(absent.name, p.Services)
	_, isNamedLikeService := p.project.Services[absent.name]

	switch {
	case absent.excused:
		p.noteExcusedHost(absent, services)
	case isNamedLikeService && len(p.project.ServicesOn(absent.name, p.project.All())) == 0: // probably a service on a line of its own
		p.RefuseAs(cnm.Unavailable, "%w\n%s is also a service's name; "+
			"in %s, a service follows its host on the same line",
			p.Unreachable[absent.name], absent.name, p.project.FileName())
	case len(services) > 0 || slices.ContainsFunc(absent.services, p.actsOnService):
		p.RefuseAs(cnm.Unavailable, "%w", p.Unreachable[absent.name])
		p.obstacles.silentHosts = append(p.obstacles.silentHosts, absent.name)
	default:
		p.Note("%s does not answer, and is left out because it has none of these services", absent.name)
	}
}

// noteExcusedHost says what a host misses because of --without. services are the command's services that are placed there.
func (p *planner) noteExcusedHost(absent *absentHost, services []string) {
	catchUp := p.Command("up")
	if p.Kind == plan.Restore {
		catchUp = p.Command(append([]string{"rollback"}, p.project.Rollback.Services...)...)
	}

	if len(services) > 0 {
		p.Note("%s is left out, with its containers of %s; when it is back, run: %s", absent.name, lists.Join(services), catchUp)
	}
	for _, name := range services {
		if len(p.reachableHostsOf(name)) == 0 {
			p.Note("service %q has no other host, and is not deployed", name)
		}
	}
}

// checkMoveFromAbsent refuses to start a service from scratch if its data may be on an absent host, although the
// project's record does not say so. The cluster keeps no records of the containers of a host that was shut down, so a
// host with no recorded service may have run any of them.
func (p *planner) checkMoveFromAbsent(absent *absentHost, s types.ServiceConfig) {
	if !p.mayMoveFromAbsent(absent, s.Name) {
		return
	}

	writesData := slices.ContainsFunc(s.Volumes, p.project.HoldsHostLocalData)
	mayLeaveData := slices.Contains(p.LeaveData, s.Name)
	if !mayLeaveData && p.data.HasDataOnAbsentHost(s.Name) { // the record knows more, and CheckData refuses
		return
	}

	addObstacle := func() {
		lists.AddOnce(&p.obstacles.withoutData, s.Name)
		if !absent.excused {
			lists.AddOnce(&p.obstacles.silentHosts, absent.name)
		}
	}

	isKnownToRunThere := slices.Contains(absent.services, s.Name)
	if isKnownToRunThere {
		if writesData && !mayLeaveData {
			p.Refuse("service %q would leave its data on %s, which is left out", s.Name, absent.name)
			addObstacle()
		}
		return
	}

	// No record says where the service ran. A volume on its new host suggests that its data is there already,
	// unless the user says with --leave-data that the service is moving.
	hasVolumeOnNewHost := slices.ContainsFunc(p.reachableHostsOf(s.Name), func(h *survey.Facts) bool {
		return slices.ContainsFunc(s.Volumes, func(v types.ServiceVolumeConfig) bool { return h.HasVolume(p.project, v) })
	})
	if hasVolumeOnNewHost && !mayLeaveData {
		return
	}

	// A first deployment leaves no data behind. Assume one if no host has the project and this one is not excused.
	isProjectDeployed := slices.ContainsFunc(p.Hosts, func(h *survey.Facts) bool { return len(h.Services(p.project.Name)) > 0 })
	isDataAtHand := p.data.HasLiveCopy(s.Name)
	mayHaveRunBefore := (absent.excused || isProjectDeployed) && !isDataAtHand
	if writesData && !mayLeaveData && mayHaveRunBefore {
		p.Refuse("service %q has no container yet, and may have its data on %s, which dnet cannot check", s.Name, absent.name)
		addObstacle()
	}
}

// mayMoveFromAbsent reports whether a service is about to get its first container, and may have run on an absent host.
func (p *planner) mayMoveFromAbsent(absent *absentHost, service string) bool {
	hasContainer := p.HasContainerAnywhere(p.project, service)
	startsElsewhere := len(p.reachableHostsOf(service)) > 0 && !p.project.IsPlacedOn(absent.name, service)

	// The host may have run the service under an earlier name. A host that was shut down has no records at all.
	mayBeRenamed := slices.ContainsFunc(absent.services, func(name string) bool {
		return !slices.Contains(p.project.All(), name)
	})
	mayHaveRun := slices.Contains(absent.services, service) || mayBeRenamed || len(absent.services) == 0

	return !hasContainer && startsElsewhere && mayHaveRun
}

// leavesOutHost reports whether a host that was not surveyed has, or should have, some of the command's services.
func (p *planner) leavesOutHost() bool {
	return slices.ContainsFunc(p.findAbsentHosts(), func(a *absentHost) bool {
		return len(a.services)+len(p.project.ServicesOn(a.name, p.Services)) > 0
	})
}

// commandWithout returns the refused deployment or rollback, with one more host left out.
func (p *planner) commandWithout(host string) string {
	retry := *p
	retry.Without = append(slices.Clone(p.Without), host)

	return retry.repeatCommand()
}

// listLinesOf returns the lines of compose.hosts that may stand for a member that was not surveyed.
func (p *planner) listLinesOf(member httpapi.Host) []project.Host {
	isLineOf := func(line project.Host, m httpapi.Host) bool {
		isRecorded := p.Record != nil && p.Record.Outline != nil && p.Record.Outline.Members[line.Name].ID == m.ID
		return isRecorded || survey.IsNamedIn(m, []string{line.Name, line.NameOrAddress()})
	}

	silent := lists.Filter(p.project.Hosts, func(line project.Host) bool { return p.FindHost(line.Name) == nil })
	if own := lists.Filter(silent, func(line project.Host) bool { return isLineOf(line, member) }); len(own) > 0 {
		return own
	}

	// A line that matches no member may be an SSH alias of any.
	return lists.Filter(silent, func(line project.Host) bool {
		return !slices.ContainsFunc(p.Cluster.Hosts, func(m httpapi.Host) bool { return isLineOf(line, m) })
	})
}

// isPlacedOnAbsent reports whether compose.hosts may place a service on a member that was not surveyed.
func (p *planner) isPlacedOnAbsent(member httpapi.Host, service string) bool {
	return slices.ContainsFunc(p.listLinesOf(member), func(line project.Host) bool { return p.project.IsPlacedOn(line.Name, service) })
}

// isExcused reports whether --without names a member that was not surveyed, or its line.
func (p *planner) isExcused(member httpapi.Host) bool {
	return survey.IsNamedIn(member, p.Without) || slices.ContainsFunc(p.listLinesOf(member), func(line project.Host) bool { return line.IsExcused(p.Without) })
}

// listServicesOnAbsent returns the services that have containers on a member that was not surveyed, by the project's record and
// by the cluster's endpoints.
func (p *planner) listServicesOnAbsent(member httpapi.Host) (services []string) {
	if p.Record != nil {
		services = lists.SortedKeys(p.Record.Hosts[member.ID])
	}

	for _, endpoint := range p.Cluster.Endpoints {
		if service := p.serviceOfEndpoint(endpoint); service != "" && endpoint.HostID == member.ID {
			lists.AddOnce(&services, service)
		}
	}

	return services
}

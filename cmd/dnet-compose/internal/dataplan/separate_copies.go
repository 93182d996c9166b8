package dataplan

import (
	"fmt"
	"slices"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
)

// This file warns of data that the containers of one host shared, and that each of several hosts has for itself.

// checkPerHostCopies warns if a service writes to a volume or directory that is mounted on several hosts, because each
// host then has a separate copy. It asks for consent before it splits data that is in use.
func (p *Planner) checkPerHostCopies(service string, v types.ServiceVolumeConfig) {
	if !p.isSeparateOnEachHost(v) {
		return
	}

	hosts := p.listHostsSharing(v)
	data := p.project.DataLocationOf(v)
	inUse := slices.ContainsFunc(p.ListedHosts(), func(h *survey.Facts) bool { return h.UsesData(p.project, data) })
	users := lists.Filter(p.Services, func(name string) bool { return p.project.SharesSource(v)(p.project.Services[name]) })
	getsNewCopy := func(h *survey.Facts) bool {
		needsData := len(p.project.ServicesOn(h.Name, users)) > 0
		reusesOldVolume := !inUse && h.HasVolume(p.project, v) // as after down
		return needsData && !h.UsesData(p.project, data) && !reusesOldVolume
	}

	// A script cannot answer, and an unanswered question would fail it, so it gets only the warning below.
	if p.Terminal && inUse && slices.ContainsFunc(p.reachableHostsOf(service), getsNewCopy) {
		p.Ask("Service %q writes to %s, which is in use. Each of %s will have its own, "+
			"and none sees what the others write. Go on?",
			service, describeLocation(data, p.LocalPaths), lists.Join(hosts))
	}

	createsCopy := slices.ContainsFunc(p.ListedHosts(), getsNewCopy)
	if warning := p.describePerHostCopies(service, v, createsCopy); warning != "" {
		p.Warn("%s", warning)
	}
}

// listHostsSharing returns the hosts of the services that mount the same data. A task counts only once it gets a regular
// container, because "run" takes it to the data.
func (p *Planner) listHostsSharing(v types.ServiceVolumeConfig) []string {
	return p.project.HostsOfServices(func(s types.ServiceConfig) bool {
		isDeployed := slices.Contains(p.Services, s.Name) || p.HasContainerAnywhere(p.project, s.Name)
		followsData := len(s.Profiles) > 0 && !p.project.IsNamed(s.Name) && !isDeployed
		return !followsData && p.project.SharesSource(v)(s)
	})
}

// isSeparateOnEachHost reports whether v is a writable volume or directory of which several hosts have their own copy.
func (p *Planner) isSeparateOnEachHost(v types.ServiceVolumeConfig) bool {
	isLocalDataDirectory := p.project.HoldsHostLocalData(v) && p.LocalPaths[v.Source] != survey.File
	return isLocalDataDirectory && len(p.listHostsSharing(v)) > 1
}

// describePerHostCopies returns the warning for a mount that isSeparateOnEachHost, or "" if it deserves
// none. createsCopy is true if some host gets its first copy.
func (p *Planner) describePerHostCopies(service string, v types.ServiceVolumeConfig, createsCopy bool) string {
	data := describeLocation(p.project.DataLocationOf(v), p.LocalPaths)

	if readerHosts := p.hostsWithoutWriter(service, v, createsCopy); len(readerHosts) > 0 {
		return fmt.Sprintf("service %q fills %s only on %s, so the containers on %s do not see its files; "+
			"if it may run on each host, add %[1]s to their lines in %[5]s",
			service, data, lists.Join(p.project.HostsByService[service]), lists.Join(readerHosts), p.project.FileName())
	}
	if !createsCopy || p.project.HasServiceOption(service, project.OptNamed) { // a named replica is meant to have its own
		return ""
	}

	hosts := p.listHostsSharing(v)
	return fmt.Sprintf("service %q writes to %s, and each of %s has its own", service, data, lists.Join(hosts))
}

// hostsWithoutWriter returns the hosts on which services mount the source of v, but none writes to it. writer is the
// service that has the mount v. createsCopy is true if the command gives some host its first copy of the data.
func (p *Planner) hostsWithoutWriter(writer string, v types.ServiceVolumeConfig, createsCopy bool) []string {
	writerHosts := p.project.HostsOfServices(func(s types.ServiceConfig) bool {
		return slices.ContainsFunc(s.Volumes, func(other types.ServiceVolumeConfig) bool {
			return p.project.DataLocationOf(other) == p.project.DataLocationOf(v) && !other.ReadOnly
		})
	})
	// Services that only read a job's output often lack ":ro", so assume that only the job writes.
	if createsCopy && p.project.IsJob(writer) {
		writerHosts = p.project.HostsByService[writer]
	}

	return lists.Filter(p.listHostsSharing(v), func(host string) bool {
		return !slices.Contains(writerHosts, host)
	})
}

// NotePerHostCopies repeats the warnings of the deployment that has given several hosts their own copy of some data.
func (p *Planner) NotePerHostCopies(service string) plan.Plan {
	for _, v := range p.project.Services[service].Volumes {
		if v.Source == "" || !p.isSeparateOnEachHost(v) {
			continue
		}

		const asIfNew = true
		warning := p.describePerHostCopies(service, v, asIfNew)
		users := lists.Filter(p.ListedHosts(), func(h *survey.Facts) bool { return h.UsesData(p.project, p.project.DataLocationOf(v)) })
		if warning != "" && len(users) > 1 {
			p.Note("%s", warning)
		}
	}

	return p.Take()
}

package netplan

import (
	"cmp"
	"slices"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
)

// A router is a container without the source check. The daemon refuses a policy on a network with a router, so the router must be
// recreated first.

func (p *Planner) findRouters() []httpapi.Endpoint {
	return lists.Filter(p.Cluster.Endpoints, func(e httpapi.Endpoint) bool { return e.SourceUnchecked && len(p.Policies[e.Network]) > 0 })
}

// ListRouters returns the services whose containers block the Compose file's policies, because they are routers.
func (p *Planner) ListRouters() []string {
	return lists.SortUnique(lists.Map(p.findRouters(), func(e httpapi.Endpoint) string { return e.ComposeService }))
}

// planPolicyAdditions plans new policies. If routers block them, it leaves them to InsertLatePolicies. If a router would remain, it
// refuses the command. The rollback of a failed deployment only warns, and continues without the policies.
func (p *Planner) planPolicyAdditions(additions plan.ApplyPolicies) {
	routers := p.findRouters()
	if len(routers) == 0 {
		p.Add(additions)
		return
	}

	if i := slices.IndexFunc(routers, p.remainsRouter); i >= 0 {
		p.WarnOrRefuse(p.FollowsFailure, "network %s cannot get its policies, because container %q on %s may send from any address, and would remain; "+
			"include its service and its host in %s, without the option %s, or remove the container",
			routers[i].Network, cmp.Or(routers[i].ContainerName, routers[i].Name), cmp.Or(routers[i].Host, "this host"), p.Command("up"), cnm.OptSourceCheck)
		return
	}

	for _, name := range p.ListRouters() {
		p.Note("service %q will stop routing for others: policies need the source check, so it is recreated with that check before the policies are added", name)
	}
	p.latePolicies = []plan.Action{additions}
}

// remainsRouter reports whether the command leaves a router as it is, or replaces it by another.
func (p *Planner) remainsRouter(e httpapi.Endpoint) bool {
	s := p.project.Services[e.ComposeService]
	h := p.FindByID(cmp.Or(e.HostID, lists.Find(p.Cluster.Hosts, func(h httpapi.Host) bool { return h.Self }).ID))
	if h == nil || p.NoRecreate || p.IsOneOff || !slices.Contains(p.Services, s.Name) || p.project.Rollback.Untouched[project.Replica{Host: h.Name, Service: s.Name}] {
		return true
	}

	isRouter := func(c survey.Container) bool { return c.Name() == e.ContainerName }
	optsOut := func(key string) bool { return project.AttachmentOf(s, key).DriverOpts[cnm.OptSourceCheck] == "false" }

	return !slices.ContainsFunc(h.ContainersOf(p.project, s.Name), isRouter) || slices.ContainsFunc(lists.SortedKeys(s.Networks), optsOut)
}

// InsertLatePolicies inserts the postponed policies into a plan, after the last action that replaces or removes a router.
func (p *Planner) InsertLatePolicies(whole *plan.Plan) {
	routers, end := p.ListRouters(), 0
	for i, action := range whole.Actions {
		start, _ := action.(plan.Start)
		removal, _ := action.(plan.Remove)
		if len(lists.Intersect(routers, slices.Concat(start.Services, removal.Services))) > 0 {
			end = i + 1
		}
	}

	whole.Actions = slices.Insert(whole.Actions, end, p.latePolicies...)
}

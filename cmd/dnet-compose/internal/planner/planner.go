// Package planner makes the plan of a command from the project, the survey and the request. The packages imageplan, fileplan,
// dataplan and netplan plan their parts, and this one orders the steps. It reads no file, asks no host, and changes none of
// its inputs.
package planner

import (
	"maps"
	"slices"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/dataplan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/fileplan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/imageplan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/netplan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/override"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/readiness"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/internal/cnm"
)

// planner fills a Plan. Its methods named check... and warn... add refusals, warnings and questions instead of
// returning errors, so that the user sees all problems at once. Those named plan... also append actions.
type planner struct {
	project   *project.Project
	overrides *override.Set
	survey.Survey
	plan.Request
	plan.Plan
	images   *imageplan.Planner
	files    *fileplan.Planner
	data     *dataplan.Planner
	networks *netplan.Planner

	obstacles obstacles
	// needs, changing and ahead are set by chooseServicesAhead. changing lists the services whose containers the command may change.
	needs           needs
	changing, ahead []string
	// portHolders maps each service to the services that must give up a port before it starts.
	portHolders map[string][]string
	// skipsComposeDryRun is the set of the hosts whose steps need an image or data that an earlier action brings.
	skipsComposeDryRun map[string]bool
}

// ChooseOverrides returns each host's override. It is the first stage of every plan, and serves the commands that run Compose
// without a plan.
func ChooseOverrides(p *project.Project, s survey.Survey, r plan.Request) *override.Set {
	overrides := override.NewSet(p, s, fileplan.ChooseMountLabels(p, s, r))
	if !s.IsComplete { // the cluster's policies are unknown
		return overrides
	}

	return overrides.WithSourceChecks(s, r.Policies, r.ForcesRecreation)
}

func newPlanner(p *project.Project, s survey.Survey, r plan.Request) *planner {
	overrides := ChooseOverrides(p, s, r)

	return &planner{
		project:            p,
		overrides:          overrides,
		Survey:             s,
		Request:            r,
		Plan:               plan.Plan{Overrides: overrides, Readiness: readiness.NewRules(p, overrides, s)},
		images:             imageplan.New(p, s, r),
		files:              fileplan.New(p, s, r),
		data:               dataplan.New(p, s, r),
		networks:           netplan.New(p, overrides, s, r),
		portHolders:        map[string][]string{},
		skipsComposeDryRun: map[string]bool{},
	}
}

// Up plans a deployment. Everything that can fail without harm comes before the first action that stops a container.
func Up(p *project.Project, s survey.Survey, r plan.Request) *plan.Plan {
	planner := newPlanner(p, s, r)
	defer planner.adviseRecovery()

	planner.checkAbsentHosts()
	planner.Include(planner.files.CheckOwners())
	if planner.Err() != nil { // the other checks would run without a host's facts, or advise on another project's files
		return &planner.Plan
	}
	if planner.askAboutMounts() {
		return &planner.Plan
	}

	planner.checkStart()
	planner.checkUnstoppable()
	planner.Include(planner.data.CheckVolumes())
	planner.checkPorts()
	planner.checkEntryHosts()
	planner.checkResizes()
	planner.warnOfIgnoredSettings()
	planner.checkEndpointModes()
	planner.checkScaleOfNamed()

	planner.Include(planner.data.PlanMoveChecks())
	planner.planImages(r.Services)
	planner.planFiles(r.Services)
	planner.planNetworksAndPolicies()
	planner.planPreferLocal()
	planner.planNameClaims()
	afterRollout := append(planner.planReservations(), planner.listNameReleases()...)

	// A rollback leaves the saved override as it is. It sends the earlier versions' files to the hosts that lack them.
	if r.Kind != plan.Restore {
		planner.planSavedOverride()
	} else {
		planner.Add(r.PinCopies...)
	}

	planner.Add(planner.files.PlanClaims()...)

	// BeginDeployment and ConfirmDeployment record the services' versions, for a later rollback.
	planner.Add(plan.BeginDeployment{})
	planner.planReconnects()
	planner.checkJobsCanRun()
	planner.planRollout(planner.orderRoutersFirst())
	planner.networks.InsertLatePolicies(&planner.Plan)
	planner.checkQuorum()
	planner.checkImageRights()
	planner.Add(afterRollout...)
	planner.planSuccessions()
	planner.planRestartsAfterRollback()
	planner.checkLogPorts()
	planner.Add(plan.Verify{})

	if r.Kind == plan.Restore { // the earlier versions may need the old policies, and a later up the newer images
		planner.Add(plan.ConfirmDeployment{})
		planner.planFinalSupersessions()
		planner.Add(planner.files.PlanLateChecks()...)
		return &planner.Plan
	}

	planner.Add(planner.images.PlanImageCheck(r.Services))
	planner.Add(plan.ConfirmDeployment{})
	planner.planFinalSupersessions()
	planner.Include(planner.networks.PlanFinalPolicies(planner.leavesOutHost()))
	planner.Add(planner.images.PlanRetirement(r.Services)...)
	planner.Add(planner.files.PlanLateChecks()...)

	return &planner.Plan
}

// Run plans all that a one-off container of a service needs on a host. Its dependencies start on their own hosts.
func Run(p *project.Project, s survey.Survey, r plan.Request, host, service string) *plan.Plan {
	r.IsOneOff = true
	r.OneOff = project.Replica{Host: host, Service: service}
	planner := newPlanner(p, s, r)
	if planner.Include(planner.files.CheckOwners()); planner.Err() != nil || planner.askAboutMounts() {
		return &planner.Plan
	}

	planner.NoRecreate = true // existing containers of dependencies are not recreated
	planner.files.FreezeRolledBackFiles()
	if planner.RolledBackTo(planner.project, service) != "" {
		planner.Warn("service %q is rolled back, but run uses its definition in the Compose file, and the newer image",
			service)
	}
	dependencies := lists.Filter(r.Services, func(name string) bool { return name != service })

	planner.checkStart()
	planner.adviseRecovery()
	planner.checkDockerPortSettings(dependencies)
	planner.Include(planner.files.CheckRunMounts(planner.FindHost(host), service))
	planner.Questions = nil // only up asks for consent

	// Replacing a bridge network or moving a dependency stops containers, which is left to up.
	hasMisplaced := func(h *survey.Facts) bool {
		return len(planner.FindLeavingServices(planner.project, h, dependencies)) > 0
	}
	if len(planner.networks.Bridges) > 0 || slices.ContainsFunc(planner.ListedHosts(), hasMisplaced) {
		planner.Refuse("the project does not run as %s says; first run: %s", p.FileName(), r.Command("up"))
	}

	planner.planImages(r.Services)
	planner.planFiles(r.Services)
	planner.planNetworksAndPolicies()
	planner.planNameClaims()
	planner.planSavedOverride()
	planner.Add(planner.files.PlanClaims()...)
	planner.Add(plan.BeginDeployment{})

	for _, step := range planner.withoutSuperseded(planner.orderSteps(dependencies)) {
		planner.planDependencies(step, "up")
		planner.planStep(step, "up")
	}

	// The caller starts the one-off container itself, so this step gets no Start.
	oneOff := project.Step{Host: host, Services: []string{service}}
	planner.planDependencies(oneOff, "up")
	planner.planInstallFiles(oneOff)
	planner.Add(plan.ConfirmDeployment{})
	planner.Add(plan.RetireImages{Services: r.Services}) // without RemoveOn, it only records the images in use

	return &planner.Plan
}

// Restart plans the verb start or restart, for the services that have containers.
func Restart(p *project.Project, s survey.Survey, r plan.Request, verb string) *plan.Plan {
	planner := newPlanner(p, s, r)

	if planner.Include(planner.files.CheckOwners()); planner.Err() != nil {
		return &planner.Plan
	}

	// "docker compose start" also starts a service's dependencies, so a job in an earlier step would run twice.
	steps, err := p.Order(r.Services, project.Precedence{JobsShareSteps: true})
	if err != nil {
		planner.RefuseAs(cnm.KindOf(err), "%w", err)
		return &planner.Plan
	}

	steps = planner.withoutSuperseded(planner.narrowToExisting(steps))
	if len(steps) == 0 && verb == "start" {
		planner.RefuseAs(cnm.NotFound, "these services have no containers on their hosts; create them: %s",
			r.Command("up"))
	}

	if verb == "restart" { // Compose checks even the services that have no container
		for _, service := range r.Services {
			planner.checkDependenciesExist(service, verb)
		}
	}

	planner.checkData()
	planner.adviseRecovery()
	planner.files.FreezeRolledBackFiles()
	planner.planFiles(r.Services)
	planner.planNameClaims()
	planner.Add(plan.BeginDeployment{})
	if verb == "restart" {
		planner.chooseServicesAhead(r.Services, verb)
		planner.sortByWaits(steps)
		steps = project.Split(steps, planner.restartKeyOf)
	}

	for _, step := range steps {
		if verb == "start" { // unlike restart, it checks only the services that have containers
			for _, service := range step.Services {
				planner.checkDependenciesExist(service, verb)
			}
		}

		planner.planAwaitServers(step.Services)
		planner.planDependencies(step, verb)
		planner.planGroup([]project.Step{step}, verb)
	}
	planner.planSuccessions()
	planner.Add(plan.Verify{}, plan.ConfirmDeployment{})

	return &planner.Plan
}

// narrowToExisting limits steps to the hosts that have answered, and to the services that have containers there.
func (p *planner) narrowToExisting(steps []project.Step) []project.Step {
	var existing []project.Step
	for _, step := range steps {
		h := p.FindHost(step.Host)
		if h == nil {
			continue
		}
		if present := h.ServicesWithContainers(p.project, step.Services); len(present) > 0 {
			existing = append(existing, project.Step{Host: step.Host, Services: present})
		}
	}

	return existing
}

// Build plans the builds of services, and the transfer of their images.
func Build(p *project.Project, s survey.Survey, r plan.Request) *plan.Plan {
	r.Build = true
	planner := newPlanner(p, s, r)

	built := lists.Filter(r.Services, func(name string) bool { return p.Services[name].Build != nil })
	if len(built) == 0 {
		planner.Warn("none of these services has a build section")
	}
	planner.planImages(built)
	return &planner.Plan
}

// reachableHostsOf returns the hosts of a service that have answered.
func (p *planner) reachableHostsOf(service string) []*survey.Facts {
	return p.HostsOf(p.project, service)
}

func (p *planner) planFiles(services []string) {
	p.files.Moves = p.data.Moves
	p.Include(p.files.PlanFiles(services))
}

func (p *planner) planInstallFiles(step project.Step) { p.Add(p.files.PlanInstallFiles(step)...) }

// planImages plans to give the hosts of some services their images.
func (p *planner) planImages(services []string) {
	p.Include(p.images.PlanImages(services))
	maps.Copy(p.skipsComposeDryRun, p.images.AwaitsImage)
}

// planSavedOverride plans to save the override in the checkout, if that is also a host's project directory. In any other checkout, a
// plain "docker compose" is for the user's own development, and must not be affected.
func (p *planner) planSavedOverride() {
	if h := p.FindCheckoutHost(); h != nil {
		p.Add(plan.WriteOverride{ListedName: h.ListedName()})
	}
}

// planNetworksAndPolicies plans the project's networks and its new policies, and removes its bridge networks.
func (p *planner) planNetworksAndPolicies() {
	beforeRemoval, afterRemoval := p.networks.PlanNetworks()
	for _, action := range beforeRemoval.Actions {
		if join, isJoin := action.(plan.JoinNetwork); isJoin {
			p.skipsComposeDryRun[join.Host] = true
		}
	}

	p.Include(beforeRemoval)
	p.planBridgeRemovals()
	p.Include(afterRemoval)
}

// planBridgeRemovals plans to stop the project and remove its bridge networks on each host where overlays replace them.
func (p *planner) planBridgeRemovals() {
	for _, h := range p.ListedHosts() {
		if bridges := p.networks.Bridges[h.Name]; len(bridges) > 0 {
			// Data moves first: if the copy fails, the old containers need their network to start again.
			p.planMoves(h.ServicesWithContainers(p.project, p.project.All()))
			p.Add(plan.RemoveBridgeNetworks{
				Host:     h.Name,
				Services: h.ServicesWithContainers(p.project, p.project.All()),
				Networks: bridges,
			})
		}
	}
}

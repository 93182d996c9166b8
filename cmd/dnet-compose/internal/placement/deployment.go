package placement

import (
	"slices"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
)

// Request is a command line, as far as it matters to a plan.
type Request struct {
	// Named are the services on the command line, and Services all that the command acts on.
	Named, Services []string
	// Selectors are the flags that have selected the project. Printed commands repeat them.
	Selectors []string
	// Via is the SSH destination in --host, or empty.
	Via string
	// Policies are the Compose file's, by the name of the network and of the policy.
	Policies map[string]map[string]httpapi.DeclaredPolicy

	// LeaveData lists the services that may move away from their data, and Without the hosts that are left out.
	LeaveData, Without []string
	// MoveData lists the services whose data is copied to their new host.
	MoveData []string
	// MoveFrom has, by service, the host in "--move-data SERVICE=HOST", whose copy the user has chosen as the live one.
	MoveFrom map[string]string
	// Pull is the value of --pull.
	Pull                        string
	Build, NoBuild, LocalImages bool
	// ForceRecreate is --force-recreate or --renew-anon-volumes, and RecreateDeps is --always-recreate-deps.
	ForceRecreate, RecreateDeps, NoRecreate bool
	// Scales holds the values of --scale.
	Scales []string

	RemoveOrphans, NoStart, NoWait bool
	// OverwriteFiles lets the command replace and delete files that another checkout has deployed.
	OverwriteFiles bool
	// RunMounts are the bind mounts of "run --volume" by which the user means paths of this host.
	RunMounts []types.ServiceVolumeConfig
	// Terminal is true if a person can answer questions.
	Terminal bool
	// HasDropIn is true if "docker compose" goes to dnet compose in a directory with a compose.hosts.
	HasDropIn bool

	// isOneOff is true in the plan of "run".
	isOneOff bool
}

// IsOnlyDependency reports whether the command names services, but not this one.
func (r Request) IsOnlyDependency(service string) bool {
	return len(r.Named) > 0 && !slices.Contains(r.Named, service)
}

// ForcesRecreation reports whether a flag recreates a service's containers even if they are up to date.
func (r Request) ForcesRecreation(service string) bool {
	if r.IsOnlyDependency(service) {
		return r.RecreateDeps
	}

	return r.ForceRecreate
}

// recreatesByName reports whether a flag treats the named services and their dependencies differently.
func (r Request) recreatesByName() bool { return r.ForceRecreate || r.RecreateDeps }

// planner fills a Plan. Its methods named check... and warn... add refusals, warnings and questions instead of
// returning errors, so that the user sees all problems at once. Those named plan... also append actions.
type planner struct {
	*Placement
	Survey
	Request
	Plan
	images *imagePlanner
	files  *filePlanner
	data   *dataPlanner
	// bridges holds, by host, the networks of Docker's that overlays are to replace.
	bridges map[string][]Network
	// portHolders has for each service the services that must give up a port first.
	portHolders map[string][]string
	// skipsComposeDryRun has the hosts whose steps need an image or data that an earlier action brings.
	skipsComposeDryRun map[string]bool
}

func (p *Placement) newPlanner(s Survey, r Request) *planner {
	return &planner{
		Placement:          p,
		Survey:             s,
		Request:            r,
		images:             p.newImagePlanner(s, r),
		files:              p.newFilePlanner(s, r),
		data:               p.newDataPlanner(s, r),
		bridges:            map[string][]Network{},
		portHolders:        map[string][]string{},
		skipsComposeDryRun: map[string]bool{},
	}
}

// Up plans a deployment. Everything that can fail without harm comes before the first action that stops a container.
func (p *Placement) Up(s Survey, r Request) *Plan {
	planner := p.newPlanner(s, r)
	planner.checkAbsentHosts()
	if planner.Err() != nil { // the other checks would lack the facts of a host that matters
		return &planner.Plan
	}

	planner.checkStart()
	planner.include(planner.data.checkVolumes())
	planner.checkPorts()
	planner.checkResizes()
	planner.warnOfIgnoredSettings()
	planner.checkEndpointModes()
	planner.checkScaleOfNamed()
	steps := planner.orderSteps(r.Services)

	planner.include(planner.data.planMoveChecks())
	planner.planImages(r.Services)
	planner.planFiles(r.Services)
	planner.planNetworksAndPolicies()
	planner.planPreferLocal()

	// A rollback leaves the saved override as it is. It sends the earlier versions' files to the hosts that lack them.
	if p.Rollback == nil {
		planner.planSavedOverride()
	} else {
		planner.addActions(p.Rollback.Copies...)
	}

	// BeginRelease and ConfirmRelease record the services' versions, for a later rollback.
	planner.addActions(BeginRelease{})
	planner.planRollout(steps)
	planner.planRestartsAfterRollback()
	planner.checkLogPorts()
	planner.addActions(Verify{})

	if p.Rollback != nil { // the earlier versions may need the old policies, and a later up the newer images
		planner.addActions(ConfirmRelease{})
		return &planner.Plan
	}

	planner.addActions(planner.images.planImageCheck(r.Services))
	planner.addActions(ConfirmRelease{})
	planner.planFinalPolicies()
	planner.addActions(planner.images.planRetirement(r.Services)...)

	return &planner.Plan
}

// Run plans all that a one-off container of a service needs on a host. Its dependencies start on their own hosts.
func (p *Placement) Run(s Survey, r Request, host, service string) *Plan {
	r.isOneOff = true
	planner := p.newPlanner(s, r)
	planner.NoRecreate = true // dependencies that have containers keep them
	planner.freezeRolledBackFiles()
	if planner.rolledBackTo(service) != "" {
		planner.warn("service %q is rolled back, but run uses its definition in the Compose file, and the newer image",
			service)
	}
	dependencies := filter(r.Services, func(name string) bool { return name != service })

	planner.checkStart()
	planner.include(planner.files.checkRunMounts(planner.findHost(host), service))
	planner.Questions = nil // only up asks for consent

	// Replacing a bridge network or moving a dependency stops containers, which is left to up.
	hasMisplaced := func(h *Facts) bool { return len(planner.findLeavingServices(h, dependencies)) > 0 }
	if len(planner.bridges) > 0 || slices.ContainsFunc(planner.listedHosts(), hasMisplaced) {
		planner.refuse("the project does not run as %s says; first run: %s", FileName, r.Command("up"))
	}

	planner.planImages(r.Services)
	planner.planFiles(r.Services)
	planner.planNetworksAndPolicies()
	planner.planSavedOverride()
	planner.addActions(BeginRelease{})

	for _, step := range planner.orderSteps(dependencies) {
		planner.planDependencies(step, "up")
		planner.planStep(step, "up")
	}

	// The caller starts the one-off container itself, so this step gets no Start.
	oneOff := Step{Host: host, Services: []string{service}}
	planner.planDependencies(oneOff, "up")
	planner.planInstallFiles(oneOff)
	planner.addActions(ConfirmRelease{})
	planner.addActions(RetireImages{Services: r.Services}) // without RemoveOn, it only records the images in use

	return &planner.Plan
}

// Restart plans the verb start or restart, for the services that have containers.
func (p *Placement) Restart(s Survey, r Request, verb string) *Plan {
	planner := p.newPlanner(s, r)

	// "docker compose start" also starts a service's dependencies, so a job in an earlier step would run twice.
	steps, err := p.Order(r.Services, Precedence{JobsShareSteps: true})
	if err != nil {
		planner.refuseAs(cnm.KindOf(err), "%w", err)
		return &planner.Plan
	}

	steps = planner.narrowToExisting(steps)
	if len(steps) == 0 && verb == "start" {
		planner.refuseAs(cnm.NotFound, "these services have no containers on their hosts; create them: %s",
			r.Command("up"))
	}

	if verb == "restart" { // Compose checks even the services that have no container
		for _, service := range r.Services {
			planner.checkDependenciesExist(service, verb)
		}
	}

	planner.freezeRolledBackFiles()
	planner.planFiles(r.Services)
	planner.addActions(BeginRelease{})
	for _, step := range steps {
		if verb == "start" { // unlike restart, it checks only the services that have containers
			for _, service := range step.Services {
				planner.checkDependenciesExist(service, verb)
			}
		}

		planner.planDependencies(step, verb)
		planner.planGroup([]Step{step}, verb)
	}
	planner.addActions(Verify{}, ConfirmRelease{})

	return &planner.Plan
}

// narrowToExisting limits steps to the hosts that have answered, and to the services that have containers there.
func (p *planner) narrowToExisting(steps []Step) []Step {
	var existing []Step
	for _, step := range steps {
		h := p.findHost(step.Host)
		if h == nil {
			continue
		}
		if present := p.ServicesWithContainers(h, step.Services); len(present) > 0 {
			existing = append(existing, Step{Host: step.Host, Services: present})
		}
	}

	return existing
}

// Build plans the builds of services, and the transfer of their images.
func (p *Placement) Build(s Survey, r Request) *Plan {
	r.Build = true
	planner := p.newPlanner(s, r)

	built := filter(r.Services, func(name string) bool { return p.services[name].Build != nil })
	if len(built) == 0 {
		planner.warn("none of these services has the key build")
	}
	planner.planImages(built)
	return &planner.Plan
}

// ServicesWithContainers narrows a list of services to the ones that have a container on a host, running or not.
func (p *Placement) ServicesWithContainers(h *Facts, services []string) []string {
	return intersect(services, h.Services(p.project.Name))
}

// OwnsNetwork reports whether Compose has created a network of Docker's for the project.
func (p *Placement) OwnsNetwork(n Network) bool { return n.Labels[LabelProject] == p.project.Name }

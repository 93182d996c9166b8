package deploy

import (
	"cmp"
	"context"
	"errors"
	"os"
	"slices"
	"time"

	"github.com/docker/libnetwork/client"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/placement"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
)

// scope says what a survey reads besides containers and networks.
type scope struct {
	// only is the one host to ask, or empty for all.
	only string
	// lock keeps other commands from changing the project, from before the survey until the command ends.
	lock bool
	// cluster reads everything that the plan's checks need. Without it, the survey succeeds even if dnet's daemons
	// are down.
	cluster bool
	// record reads the project's record into job.history.
	record bool
	// images and files list the services whose images and mounted files are compared.
	images, files []string
	// render has Compose load these services into job.model. So a missing env_file stops the command before it has
	// changed anything.
	render []string
}

// survey connects to the hosts, takes the project's lock if want says so, and reads the hosts' facts. In parallel it
// checks Compose's version and sets j.model. A host that does not answer is no error, and is moved to
// fleet.unreachable.
func (j *job) survey(ctx context.Context, want scope) (placement.Survey, error) {
	// A command that has only an outline must learn whether that is the latest.
	want.record = want.record || (j.project.outline != nil && want.only == "")

	s := &surveyor{
		history:        j.history,
		fleet:          j.fleet,
		project:        j.project,
		placement:      j.project.placement,
		want:           want,
		without:        j.options.Without,
		wantsOwnImages: j.options.LocalImages,
	}

	surveyHosts := func() error {
		if j.project.placement.Rollback != nil { // a rollback's first survey has connected, and has taken the lock
			j.fleet.forgetFacts()
			return s.readAll(ctx)
		}
		if err := j.fleet.connect(ctx, want.only, j.options.Without, want.cluster); err != nil {
			return err
		}
		if want.lock && !j.options.dryRun {
			if err := j.fleet.lockProject(ctx, j.project.Name); err != nil {
				return err
			}
		}
		return s.readAll(ctx)
	}

	err := runParallel(
		func() error { return j.compose.checkVersion(ctx) },
		surveyHosts,
		func() (err error) {
			j.model, err = j.compose.render(ctx, want.render)
			return err
		},
	)
	if err != nil {
		return s.found, err
	}

	s.found.ComposeVersion = j.compose.version
	j.history = s.history
	if err := j.checkOutline(); err != nil {
		return s.found, err
	}
	j.project.placement.LearnServers(s.found)

	// Choose the label that makes Compose recreate a container whose mounted files have changed. Overrides contain it.
	j.project.placement.LearnMounts(s.found, j.options.requestFor(want.files))

	return s.found, nil
}

// surveyor reads the facts of a connected fleet.
type surveyor struct {
	fleet     *fleet
	project   *project
	placement *placement.Placement
	want      scope
	// without holds the values of --without.
	without []string
	// wantsOwnImages is true with --local-images.
	wantsOwnImages bool

	found placement.Survey
	// history is read only once for a command.
	history *history
}

// readAll fills s.found in stages, each of which needs the earlier ones: the cluster and the listed hosts, then the
// hosts that compose.hosts does not list, and then the mounted files.
func (s *surveyor) readAll(ctx context.Context) error {
	s.found = placement.Survey{Unreachable: s.fleet.unreachable, Now: time.Now()}

	err := runParallel(
		func() error { return s.readCluster(ctx) },
		func() error {
			s.askEachHost(ctx, s.readHost)
			return nil
		},
	)
	if err != nil {
		return err
	}

	if s.want.cluster {
		s.askEachHost(ctx, s.identifyHost)
	}
	for _, h := range s.fleet.hosts {
		s.found.Hosts = append(s.found.Hosts, &h.Facts)
	}
	s.placement.LearnExternal(s.found.Hosts) // which of the project's external networks are dnet's
	s.placement.LearnBalancers(s.found)

	if !s.fleet.isOutside && (s.want.cluster || len(s.want.images) > 0) {
		s.readUnlistedLocalHost(ctx)
	}
	if s.fleet.isOutside && s.wantsOwnImages {
		if err := s.readOwnImages(ctx); err != nil {
			return err
		}
	}
	if s.want.cluster {
		s.readUnlistedHosts(ctx)
	}
	if err := runParallel(func() error { return s.readFiles(ctx) }, func() error { return s.readHistory(ctx) }); err != nil {
		return err
	}
	if s.history != nil {
		s.found.Record = s.history.record
	}

	errs := forEachHost(s.fleet.hosts, func(_ int, h *host) error { return cmp.Or(s.readMounts(ctx, h), s.readInjected(ctx, h)) })

	// An interruption must fail the survey, although above it may only have made hosts look unreachable.
	return cmp.Or(append(errs, ctx.Err())...)
}

// readHistory sets s.history, if the scope asks for it.
func (s *surveyor) readHistory(ctx context.Context) error {
	if s.want.record && s.history == nil {
		s.history = s.fleet.readHistory(ctx, s.project, s.found.Cluster.Hosts)
	}

	return ctx.Err()
}

// askEachHost calls read for all listed hosts at once, and drops the hosts for which it fails.
func (s *surveyor) askEachHost(ctx context.Context, read func(context.Context, *host) error) {
	errs := forEachHost(s.fleet.hosts, func(_ int, h *host) error { return read(ctx, h) })
	s.fleet.dropUnreachable(errs)
}

// readCluster reads the cluster's hosts, endpoints, networks and policies from fleet.daemon into s.found, along
// with the kinds of the project's local paths. Without want.cluster it reads at most the hosts, whose roles matter for
// images and the record.
func (s *surveyor) readCluster(ctx context.Context) error {
	ctx, cancel := withRequestTimeout(ctx)
	defer cancel()

	daemon := s.fleet.daemon
	cluster := &s.found.Cluster
	cluster.Address = s.fleet.daemonAddress

	if !s.want.cluster {
		daemonAnswers := s.fleet.self.ControllerID != ""
		if (len(s.want.images) > 0 || s.want.record) && daemonAnswers {
			cluster.Hosts, _ = daemon.Hosts(ctx) // after an error, no host is trusted with an image or the record
		}
		return nil
	}

	// This host value only serves to read the local paths, whether or not compose.hosts lists the local host.
	localHost := host{link: link{agent: s.fleet.local}}
	err := runParallel(
		func() (err error) {
			cluster.Hosts, err = daemon.Hosts(ctx)
			if errors.Is(err, cnm.Unsupported) { // it has no cluster store, which is reported below
				return nil
			}
			return err
		},
		func() (err error) {
			cluster.Endpoints, err = daemon.Services(ctx, client.EndpointFilter{}) // the legacy name for endpoints
			return err
		},
		func() (err error) {
			cluster.Networks, err = daemon.Networks(ctx, client.NetworkFilter{})
			return err
		},
		func() (err error) {
			cluster.Policies, err = listPolicies(ctx, daemon, allNetworks)
			return err
		},
		func() error { return localHost.readSystemFacts(ctx, s.placement.Paths()) },
	)
	if err != nil {
		return err
	}
	s.found.LocalPaths = localHost.Paths

	if !slices.ContainsFunc(cluster.Hosts, func(h httpapi.Host) bool { return h.Self }) {
		err := errors.New("this host is in no cluster; to create one with your other hosts, run: dnet cluster add HOST")
		return cnm.E("", cnm.Forbidden, err)
	}

	return nil
}

// listPolicies returns the ingress and egress policies of a network, or of all networks if networkID is empty.
func listPolicies(ctx context.Context, daemon *client.Client, networkID string) ([]httpapi.Policy, error) {
	ingress, err := daemon.Policies(ctx, networkID)
	if err != nil {
		return nil, err
	}

	egress, err := daemon.EgressPolicies(ctx, networkID)

	return append(ingress, egress...), err
}

// readHost reads the facts of one host.
func (s *surveyor) readHost(ctx context.Context, h *host) error {
	ctx, cancel := withRequestTimeout(ctx)
	defer cancel()

	var reads []func() error
	if s.want.cluster {
		reads = append(reads, func() error { return h.readSystemFacts(ctx, s.placement.Paths()) })
	}
	reads = append(reads, func() error { return h.refresh(ctx) })
	if s.want.cluster || len(s.want.files) > 0 {
		reads = append(reads, func() error { return h.readVolumes(ctx) })
	}
	if s.want.cluster || len(s.want.images) > 0 {
		reads = append(reads, func() error { return h.readVersion(ctx) })
		reads = append(reads, func() error { return s.readTaggedImages(ctx, h) })
	}
	if err := runParallel(reads...); err != nil {
		return err
	}

	return s.readUntaggedImages(ctx, h)
}

// identifyHost finds the cluster ID of a host whose daemon has not reported one, because only its Docker is reachable.
// If it turns out to be the local host, the local agent supplies the facts that Docker could not.
func (s *surveyor) identifyHost(ctx context.Context, h *host) error {
	if h.ID != "" {
		return nil
	}
	if err := h.identify(ctx, s.found.Cluster.Hosts); err != nil {
		return err
	}

	s.fleet.useLocalClientsIfLocal(h)
	if !h.IsLocal {
		return nil
	}

	return h.readSystemFacts(ctx, s.placement.Paths())
}

// readUnlistedLocalHost surveys the local host if it is not listed in compose.hosts, because it may still have the
// project's containers or images. Errors are ignored, since the host need not have Docker.
func (s *surveyor) readUnlistedLocalHost(ctx context.Context) {
	if s.fleet.findListedLocalHost() != nil {
		return
	}

	name, _ := os.Hostname() // any unique name will do

	if s.fleet.findHost(name) != nil { // another machine is listed under this name, and plans find hosts by name
		name = "this host"
	}

	h := s.fleet.newHost(name)
	h.Unlisted = true
	h.IsLocal = true
	s.fleet.useLocalClientsIfLocal(h)

	if err := s.fleet.programs.connect(ctx, h, placement.Host{Name: "localhost"}); err != nil {
		return
	}
	if err := s.readHost(ctx, h); err != nil {
		return
	}
	s.found.Hosts = append(s.found.Hosts, &h.Facts)
	s.fleet.unlistedLocal = h
}

// readUnlistedHosts surveys cluster hosts that are not listed in compose.hosts but may hold parts of the project. The
// cluster's records show only running containers, not stopped ones, volumes or bridges. A host is skipped unless
// "ssh NAME" logs in without a password.
func (s *surveyor) readUnlistedHosts(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, optionalTimeout)
	defer cancel()

	var others []*host
	for _, member := range s.placement.UnlistedHostsToSurvey(s.found, s.without) {
		h := s.fleet.newHost(member.Name)
		h.ID = member.ID
		h.Unlisted = true
		others = append(others, h)
	}

	errs := forEachHost(others, func(_ int, h *host) error { return s.readUnlistedHost(ctx, h) })
	for i, h := range others {
		if errs[i] == nil {
			s.found.Hosts = append(s.found.Hosts, &h.Facts)
		}
	}
}

// readUnlistedHost reads the containers, networks and volumes of a host that is not in compose.hosts. It sends the
// requests one by one, so that they share one SSH login.
func (s *surveyor) readUnlistedHost(ctx context.Context, h *host) error {
	if err := s.fleet.programs.connect(ctx, h, placement.Host{Name: h.Name}); err != nil {
		return err
	}
	if err := h.refreshContainers(ctx); err != nil {
		return err
	}
	if err := h.refreshNetworks(ctx); err != nil {
		return err
	}

	return h.readVolumes(ctx)
}

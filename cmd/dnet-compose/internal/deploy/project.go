package deploy

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/docker/libnetwork/client"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/placement"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/versions"
	"github.com/docker/libnetwork/cmd/internal/command"
	"github.com/docker/libnetwork/cmd/internal/composefile"
	"github.com/docker/libnetwork/cmd/internal/inputfile"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/spelling"
)

// project is the user's Compose project, with the hosts of its services.
type project struct {
	*composefile.Project
	placement *placement.Placement
	// outline is set if the project was loaded from that, and not from its files. selectors then select it.
	outline   *versions.Outline
	selectors []string
	// loadWith loads the project again, with one more Compose file.
	loadWith func(ctx context.Context, file string) (*project, error)
}

// loadProject reads the Compose files and compose.hosts. If compose.hosts is missing, it prints one to start from.
func loadProject(ctx context.Context, call command.ComposeCall) (*project, error) {
	files, err := composefile.Load(ctx, call.Files, call.Directory, call.Project)
	if err != nil {
		return nil, err
	}

	text, err := inputfile.Read(filepath.Join(files.WorkingDir, placement.FileName), nil, inputfile.MaxSize)
	if errors.Is(err, cnm.NotFound) {
		_, _ = fmt.Fprint(call.Stdout, placement.Starter(files.Project, listClusterNames(ctx, call.Daemon)))
		return nil, fmt.Errorf("%w; create it from the lines above, and add each host's services", err)
	}
	if err != nil {
		return nil, err
	}

	return newProject(call, files, string(text))
}

// loadProjectWithHosts is loadProject with the text of compose.hosts.
func loadProjectWithHosts(ctx context.Context, call command.ComposeCall, hosts string) (*project, error) {
	files, err := composefile.Load(ctx, call.Files, call.Directory, call.Project)
	if err != nil {
		return nil, err
	}

	return newProject(call, files, hosts)
}

// newProject returns the project of some loaded files, with the text of its compose.hosts.
func newProject(call command.ComposeCall, files *composefile.Project, hosts string) (*project, error) {
	placed, err := placeProject(call, files, hosts)
	if err != nil {
		return nil, err
	}
	placed.ComposeFiles = files.Files

	compatible, _ := strconv.ParseBool(files.Environment["COMPOSE_COMPATIBILITY"]) // Compose reads it likewise
	if compatible || slices.Contains(call.Global["compatibility"], "true") {
		placed.Separator = "_" // container names as in Compose 1: app_web_1
	}

	loadWith := func(ctx context.Context, file string) (*project, error) {
		extended := call
		extended.Files = slices.Concat(files.Files, []string{file})
		extended.Directory = files.WorkingDir
		extended.Project.ProjectName = files.Name
		extended.Project.EnvFiles = files.EnvFiles
		return loadProjectWithHosts(ctx, extended, hosts)
	}

	return &project{Project: files, placement: placed, loadWith: loadWith}, nil
}

// listClusterNames returns the names of the cluster's hosts, this one first. It returns none on a machine without a
// daemon.
func listClusterNames(ctx context.Context, daemon *client.Client) []string {
	if _, err := daemon.Info(ctx); err != nil {
		return nil
	}

	self, _ := os.Hostname()
	members, _ := daemon.Hosts(ctx) // without a cluster, this host is a start

	var others []string
	for _, member := range members {
		if !member.Self {
			others = append(others, member.Name)
		}
	}
	slices.Sort(others)

	return append([]string{self}, others...)
}

// containersOn returns the containers of some services on a host.
func (p *project) containersOn(h *host, services ...string) []placement.Container {
	var containers []placement.Container
	for _, c := range h.Containers {
		if slices.Contains(services, c.Service(p.Name)) {
			containers = append(containers, c)
		}
	}

	return containers
}

// hasService reports whether the Compose files define a service.
func (p *project) hasService(name string) bool {
	return p.placement.CheckNames(name) == nil
}

// checkHostName returns an error unless compose.hosts lists a host.
func (p *project) checkHostName(name string) error {
	var names []string
	for _, h := range p.placement.Hosts {
		names = append(names, h.Name)
	}
	if slices.Contains(names, name) {
		return nil
	}

	return cnm.E("", cnm.NotFound, fmt.Errorf("%s has no host %q; %s", placement.FileName, name, spelling.Hint(name, names)))
}

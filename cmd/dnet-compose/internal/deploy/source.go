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
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/versions"
	"github.com/docker/libnetwork/cmd/internal/command"
	"github.com/docker/libnetwork/cmd/internal/composefile"
	"github.com/docker/libnetwork/cmd/internal/inputfile"
	"github.com/docker/libnetwork/internal/cnm"
)

// source is a project together with the files from which it was loaded.
type source struct {
	*composefile.Project
	placed *project.Project
	// outline is set if the project was loaded from that, and not from its files. selectors then select it.
	outline   *versions.Outline
	selectors []string
	// loadWith loads the project again, with one more Compose file.
	loadWith func(ctx context.Context, file string) (*source, error)
}

// loadProject reads the Compose files and compose.hosts. If compose.hosts is missing, it prints one to start from.
func loadProject(ctx context.Context, call command.ComposeCall) (*source, error) {
	files, err := composefile.Load(ctx, call.Files, call.Directory, call.Project)
	if err != nil {
		return nil, err
	}

	text, err := inputfile.Read(filepath.Join(files.WorkingDir, project.FileName), nil, inputfile.MaxSize)
	if errors.Is(err, cnm.NotFound) {
		_, _ = fmt.Fprint(call.Stdout, project.Starter(files.Project, listClusterNames(ctx, call.Daemon)))
		return nil, fmt.Errorf("%w; create it from the lines above, and add each host's services", err)
	}
	if err != nil {
		return nil, err
	}

	return newProject(call, files, string(text))
}

// loadProjectWithHosts is loadProject with the text of compose.hosts.
func loadProjectWithHosts(ctx context.Context, call command.ComposeCall, hosts string) (*source, error) {
	files, err := composefile.Load(ctx, call.Files, call.Directory, call.Project)
	if err != nil {
		return nil, err
	}

	return newProject(call, files, hosts)
}

// newProject returns the project of some loaded files, with the text of its compose.hosts.
func newProject(call command.ComposeCall, files *composefile.Project, hosts string) (*source, error) {
	placed, err := placeProject(call, files, hosts)
	if err != nil {
		return nil, err
	}

	compatible, _ := strconv.ParseBool(files.Environment["COMPOSE_COMPATIBILITY"]) // Compose reads it likewise
	placed = placed.WithFiles(files.Files, compatible || slices.Contains(call.Global["compatibility"], "true"))

	loadWith := func(ctx context.Context, file string) (*source, error) {
		extended := call
		extended.Files = slices.Concat(files.Files, []string{file})
		extended.Directory = files.WorkingDir
		extended.Project.ProjectName = files.Name
		extended.Project.EnvFiles = files.EnvFiles
		return loadProjectWithHosts(ctx, extended, hosts)
	}

	return &source{Project: files, placed: placed, loadWith: loadWith}, nil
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

package deploy

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"slices"
	"strconv"

	"github.com/docker/libnetwork/client"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/target"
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
	// written is the project before dnet has added files to it, or nil.
	written *composefile.Project
	// beforeEnvReplacement is the project before replaceEnvFiles has changed it, or nil.
	beforeEnvReplacement *project.Project
	// isOutside is true on a machine that is none of the project's hosts, and does not deploy in place.
	isOutside bool
	// selection has led to the files.
	selection target.Selection
	// namesFiles is true if the user has chosen the Compose files for this command.
	namesFiles bool
	// outline is set if the project was loaded from that, and not from its files. selectors then select it.
	outline   *versions.Outline
	selectors []string
	// loadWith loads the project again, with one more Compose file.
	loadWith func(ctx context.Context, file string) (*source, error)
}

// selectProject returns the project that a command's flags mean.
func selectProject(call command.ComposeCall) (target.Selection, error) {
	return target.Select(target.Flags{Target: call.Target, Directory: call.Directory, Files: call.Files, Options: call.Project})
}

// loadProject reads the Compose files and compose.hosts. If compose.hosts is missing, it prints one to start from.
func loadProject(ctx context.Context, call command.ComposeCall) (*source, error) {
	selection, err := selectProject(call)
	if err != nil {
		return nil, err
	}
	if selection.HasFile {
		return loadSelection(ctx, call, selection)
	}
	if selection.LacksTarget() {
		return nil, selection.ExplainMissingFile()
	}

	files, err := composefile.Load(ctx, selection.Files, selection.Directory, selection.Options)
	if err != nil {
		return nil, err
	}
	_, _ = fmt.Fprint(call.Stdout, project.Starter(files.Project, listClusterNames(ctx, call.Daemon)))

	_, err = inputfile.Read(selection.Path, nil, inputfile.MaxSize)

	return nil, fmt.Errorf("%w; create it from the lines above, and add each host's services", cmp.Or(err, error(cnm.NotFound)))
}

// loadProjectWithHosts loads the project of a command's flags, with the text of a compose.hosts that has no selector lines.
func loadProjectWithHosts(ctx context.Context, call command.ComposeCall, hosts string) (*source, error) {
	flags := target.Flags{Directory: call.Directory, Files: call.Files, Options: call.Project}

	return loadSelection(ctx, call, target.Selection{Flags: flags, File: project.File{Text: hosts}})
}

// loadSelection loads a project, and places it by its compose.hosts.
func loadSelection(ctx context.Context, call command.ComposeCall, selection target.Selection) (*source, error) {
	files, err := composefile.Load(ctx, selection.Files, selection.Directory, selection.Options)
	if err != nil {
		return nil, err
	}

	placed, err := placeProject(call, files, selection.File)
	if err != nil {
		return nil, err
	}

	compatible, _ := strconv.ParseBool(files.Environment["COMPOSE_COMPATIBILITY"]) // Compose reads it likewise
	placed = placed.WithFiles(files.Files, compatible || slices.Contains(call.Global["compatibility"], "true"))

	loadWith := func(ctx context.Context, file string) (*source, error) {
		extended := selection
		extended.Files = slices.Concat(files.Files, []string{file})
		extended.Directory = files.WorkingDir
		extended.Options.ProjectName = files.Name
		extended.Options.EnvFiles = files.EnvFiles

		loaded, err := loadSelection(ctx, call, extended)
		if err == nil {
			loaded.selection = selection
		}

		return loaded, err
	}

	return &source{Project: files, placed: placed, selection: selection, namesFiles: namesFiles(call), loadWith: loadWith}, nil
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

package deploy

import (
	"context"
	"os"
	"slices"
	"strings"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/dataplan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/surveyor"
	"github.com/docker/libnetwork/cmd/internal/command"
	"github.com/docker/libnetwork/cmd/internal/composefile"
	"github.com/docker/libnetwork/cmd/internal/inputfile"
	"github.com/docker/libnetwork/internal/cnm"
)

// placeProject applies compose.hosts to a project. If the user has named the Compose files, a verb that
// concerns only its own services accepts files with a part of the project. Verbs such as up and down would take that
// part for the whole.
func placeProject(call command.ComposeCall, files *composefile.Project, hosts project.File) (*project.Project, error) {
	if namesFiles(call) && slices.Contains([]string{"build", "cp", "exec", "logs", "pull", "run"}, call.Verb) {
		return hosts.PlacePartial(files.Project)
	}

	return hosts.Place(files.Project)
}

// namesFiles reports whether a flag or an exported variable chooses a command's Compose files.
func namesFiles(call command.ComposeCall) bool {
	return len(call.Files) > 0 || os.Getenv("COMPOSE_FILE") != ""
}

// readCurrentPlacement reads compose.hosts again, because the user may move a service while a command follows its logs. If
// the file is missing or invalid by now, it returns the project as the command has loaded it.
func (p *source) readCurrentPlacement() *project.Project {
	text, err := inputfile.Read(p.selection.Path, nil, inputfile.MaxSize)
	if err != nil {
		return p.placed
	}

	current, err := project.File{Target: p.selection.Target, Text: string(text)}.PlacePartial(p.Project.Project)
	if err != nil {
		return p.placed
	}

	return current
}

// placeTask chooses the host for a run of a service from a second Compose file, which compose.hosts cannot name: that of
// --on, or else the one with the data of the services to start, or else the first.
func (j *job) placeTask(ctx context.Context, service string, services []string) error {
	placed := j.project
	if j.options.RemoveOrphans {
		return project.Invalidf("--remove-orphans would remove the services of %s that these files lack", placed.FileName())
	}
	if placed.IsNamed(service) {
		return nil
	}
	if j.options.On != "" {
		j.project = placed.WithUnnamedOn(j.options.On)
		return nil
	}

	if _, err := j.survey(ctx, surveyor.Scope{}); err != nil {
		return err
	}

	unnamed := slices.DeleteFunc(slices.Clone(services), placed.IsNamed)
	var owners []string
	for _, h := range j.fleet.Hosts {
		if err := h.ReadVolumes(ctx); err != nil {
			return cnm.Wrap(h.Name, err)
		}
		if dataplan.HasDataOf(placed, &h.Facts, unnamed) {
			owners = append(owners, h.Name)
		}
	}

	if err := j.fleet.UnreachableError(); err != nil {
		return cnm.Wrap("cannot tell which host has the data of service "+service+"; choose one with --on", err)
	}
	if len(owners) > 1 {
		return project.Invalidf("service %q mounts data of the hosts %s; choose one with --on", service, strings.Join(owners, ", "))
	}
	if len(owners) == 1 {
		j.project = placed.WithUnnamedOn(owners[0])
	}

	return nil
}

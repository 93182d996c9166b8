package deploy

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/placement"
	"github.com/docker/libnetwork/cmd/internal/command"
	"github.com/docker/libnetwork/cmd/internal/composefile"
	"github.com/docker/libnetwork/cmd/internal/inputfile"
	"github.com/docker/libnetwork/internal/cnm"
)

// placeProject applies the text of compose.hosts to a project. If the user has named the Compose files, a verb that
// concerns only its own services accepts files with a part of the project. Verbs such as up and down would take that
// part for the whole.
func placeProject(call command.ComposeCall, files *composefile.Project, text string) (*placement.Placement, error) {
	namesFiles := len(call.Files) > 0 || os.Getenv("COMPOSE_FILE") != ""
	if namesFiles && slices.Contains([]string{"build", "cp", "exec", "logs", "pull", "run"}, call.Verb) {
		return placement.NewPartial(files.Project, text)
	}

	return placement.New(files.Project, text)
}

// readCurrentPlacement returns the placement by compose.hosts as that is now, or else the one of the command's start.
func (p *project) readCurrentPlacement() *placement.Placement {
	text, err := inputfile.Read(filepath.Join(p.WorkingDir, placement.FileName), nil, inputfile.MaxSize)
	if err != nil {
		return p.placement
	}

	current, err := placement.NewPartial(p.Project.Project, string(text))
	if err != nil {
		return p.placement
	}

	return current
}

// placeTask chooses the host for a run of a service from a second Compose file, which compose.hosts cannot name: that of
// --on, or else the one with the data of the services to start, or else the first.
func (j *job) placeTask(ctx context.Context, service string, services []string) error {
	placed := j.project.placement
	if j.options.RemoveOrphans {
		return invalidf("--remove-orphans would remove the services of %s that these files lack", placement.FileName)
	}
	if placed.IsNamed(service) {
		return nil
	}
	if j.options.on != "" {
		placed.PlaceUnnamedOn(j.options.on)
		return nil
	}

	if _, err := j.survey(ctx, scope{}); err != nil {
		return err
	}

	unnamed := slices.DeleteFunc(slices.Clone(services), placed.IsNamed)
	var owners []string
	for _, h := range j.fleet.hosts {
		if err := h.readVolumes(ctx); err != nil {
			return cnm.Wrap(h.Name, err)
		}
		if placed.HasDataOf(&h.Facts, unnamed) {
			owners = append(owners, h.Name)
		}
	}

	if err := j.fleet.unreachableError(); err != nil {
		return cnm.Wrap("cannot tell which host has the data of service "+service+"; choose one with --on", err)
	}
	if len(owners) > 1 {
		return invalidf("service %q mounts data of the hosts %s; choose one with --on", service, strings.Join(owners, ", "))
	}
	if len(owners) == 1 {
		placed.PlaceUnnamedOn(owners[0])
	}

	return nil
}

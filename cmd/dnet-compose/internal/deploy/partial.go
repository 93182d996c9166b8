package deploy

import (
	"os"
	"slices"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/cmd/internal/command"
	"github.com/docker/libnetwork/cmd/internal/composefile"
	"github.com/docker/libnetwork/cmd/internal/inputfile"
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

// followContainers lets start and restart reach a service whose line in compose.hosts has changed without a deployment of
// that service. An outline has the whole file, also after "up SERVICE" or a failed up, and its user cannot correct it.
// With the project's files, the user gets a warning instead.
func (j *job) followContainers(found survey.Survey, services []string) {
	for _, name := range services {
		hasContainer := func(h *survey.Facts) bool { return h.HasContainerOn(j.project, name) }
		actual := lists.Map(lists.Filter(found.ListedHosts(), hasContainer), func(h *survey.Facts) string { return h.Name })
		misplaced := lists.Filter(actual, func(host string) bool { return !j.project.IsPlacedOn(host, name) })

		// If each of the service's hosts has a container, the others are leftovers.
		if len(misplaced) == 0 || len(actual)-len(misplaced) == len(found.HostsOf(j.project, name)) {
			continue
		}

		if j.project.HasFiles() {
			j.WarnOnce("service %q is left as it is on %s, where %s no longer puts it; to move it, run: %s",
				name, lists.Join(misplaced), j.project.FileName(), j.options.Command("up"))
		} else {
			j.project = j.project.WithServiceOn(name, actual...)
		}
	}
}

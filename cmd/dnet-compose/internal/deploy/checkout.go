package deploy

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/agent"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/mounted"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/internal/composefile"
)

// With the line "project: directory PATH" in compose.hosts, a command can run on any machine. No host is then the local
// one: each gets copies of the files, one of a service's hosts builds its image, and one lends its daemon.

// relocate returns the project with its mounts in the directory that compose.hosts names. A project without that line
// stays as it is, and so does a project that is in that directory on one of its hosts.
func (p *source) relocate(ctx context.Context, scratch string) (*source, error) {
	directory := p.placed.HostDirectory
	isInPlace := directory == p.WorkingDir && slices.ContainsFunc(p.placed.Hosts, namesLocalHost)
	if directory == "" || isInPlace {
		return p, nil
	}

	text, err := p.placed.PathsFile()
	if err != nil {
		return nil, err
	}
	path := filepath.Join(scratch, "paths.yaml")
	if err := os.WriteFile(path, text, 0o600); err != nil {
		return nil, err
	}

	moved, err := p.loadWith(ctx, path)
	if err != nil {
		return nil, err
	}

	home, _ := os.UserHomeDir() // it is only for a warning
	moved.useCheckout(directory, project.Checkout{
		Directory:    p.WorkingDir,
		ComposeFiles: p.Files,
		Sources:      p.Sources,
		Home:         home,
	})

	return moved, nil
}

// useCheckout finishes loading a project whose files are in a checkout. It also applies to the projects that are loaded from it.
func (p *source) useCheckout(directory string, checkout project.Checkout) {
	p.placed = p.placed.WithCheckout(directory, checkout)

	load := p.loadWith
	p.loadWith = func(ctx context.Context, file string) (*source, error) {
		extended, err := load(ctx, file)
		if err == nil {
			extended.useCheckout(directory, checkout)
		}

		return extended, err
	}
}

// withUserFiles returns the project with only the user's own Compose files, without the file that relocate has added.
func (p *source) withUserFiles() *composefile.Project {
	written := *p.Project
	written.Files = p.placed.UserFiles()

	return &written
}

// isOutside reports whether the command runs on a machine that is none of the project's hosts, and not in its directory.
func (p *source) isOutside() bool {
	return p.placed.Checkout != nil && !slices.ContainsFunc(p.placed.Hosts, namesLocalHost)
}

// newLocalAgent returns this machine's agent, which the caller must close. It uses no sudo in a checkout.
func newLocalAgent(p *source) *agent.Local {
	if p.placed.Checkout != nil {
		return agent.NewFileReader()
	}

	return agent.NewLocal()
}

// adaptToCheckout prepares a new job for a project whose files are in a checkout, if they are.
func (j *job) adaptToCheckout() {
	if j.project.Checkout == nil {
		return
	}

	here := cmp.Or(j.project.Checkout.Directory, filepath.Join(j.scratch, "no files"))
	j.local = agent.NewCheckoutHost(j.local, here, j.project.Directory())

	if j.options.Verb == "run" {
		for i, volume := range j.options.ComposeFlags["volume"] {
			j.options.ComposeFlags["volume"][i] = moveVolumeFlag(volume, here, j.project.Directory())
		}
	}
}

// moveVolumeFlag returns a value of "run --volume" with a source below the directory from moved to the directory to.
func moveVolumeFlag(value, from, to string) string {
	source, rest, hasTarget := strings.Cut(value, ":")
	isPath := strings.HasPrefix(source, ".") || filepath.IsAbs(source)
	if !hasTarget || !isPath {
		return value
	}

	absolute, err := filepath.Abs(source)
	if moved, isInside := mounted.Rebase(absolute, from, to); err == nil && isInside {
		return moved + ":" + rest
	}

	return value
}

// findUnnamedOverride returns the path of a checkout's compose.override.yaml if Compose has loaded it although no
// flag, line or variable names it. Otherwise it returns "".
func findUnnamedOverride(p *source) string {
	checkout := p.placed.Checkout
	if checkout == nil || p.selection.NamesFiles(p.Project) || len(checkout.ComposeFiles) < 2 {
		return ""
	}

	return checkout.ComposeFiles[1]
}

// approveOverride keeps the settings for a developer's own machine from reaching the hosts by accident. "up" asks. The
// other verbs that create containers or images have no questions, so they refuse.
func (j *job) approveOverride(ctx context.Context) error {
	if j.unnamedOverride == "" || !slices.Contains([]string{"up", "run", "build"}, j.options.Verb) {
		return nil
	}

	base := j.source.Files[0]
	problem := fmt.Sprintf("%s often has settings for development; --file %s or COMPOSE_FILE would leave it out",
		filepath.Base(j.unnamedOverride), filepath.Base(base))

	if j.options.Verb != "up" {
		return project.Invalidf("%s; to use it on the hosts, name both files", problem)
	}

	return j.approve(ctx, &plan.Plan{Questions: []string{problem + ". Deploy it too?"}})
}

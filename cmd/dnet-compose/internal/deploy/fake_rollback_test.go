package deploy

import (
	"context"
	"encoding/json"
	"maps"
	"os"
	"strings"

	"github.com/compose-spec/compose-go/v2/loader"
	"github.com/compose-spec/compose-go/v2/types"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/fleet"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/mounted"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/test/deploy/story"
)

func parseProject(ctx context.Context, files ...string) (*types.Project, error) {
	details := types.ConfigDetails{WorkingDir: fakeDirectory}
	for _, text := range files {
		details.ConfigFiles = append(details.ConfigFiles, types.ConfigFile{Filename: "compose.yaml", Content: []byte(text)})
	}

	return loader.LoadWithContext(ctx, details, func(o *loader.Options) {
		o.SetProjectName(story.Name, true)
		o.SkipValidation = true
		o.SkipInterpolation = true
	})
}

// allowReload lets a command add a Compose file to the project. The fake Compose reads it too, until restore is called.
func (s *fakeSite) allowReload(loaded *source) (restore func()) {
	loaded.loadWith = func(ctx context.Context, file string) (*source, error) {
		text, err := os.ReadFile(file)
		if err != nil {
			return nil, err
		}

		files := *loaded.Project
		if files.Project, err = parseProject(ctx, s.composeFile, string(text)); err != nil {
			return nil, err
		}
		s.project = files.Project

		placed, err := project.New(files.Project, s.lines)
		return &source{Project: &files, placed: placed}, err
	}

	return func() { s.project = loaded.Project.Project }
}

// printModel is "docker compose config --format=json".
func (s *fakeSite) printModel(call fleet.DockerCall) error {
	return json.NewEncoder(call.Stdout).Encode(map[string]any{"services": s.project.AllServices(), "configs": s.project.Configs, "volumes": s.project.Volumes})
}

func (a *fakeAgent) belowRoot(set mounted.PinSet) mounted.PinSet {
	set.Skipped = a.paths(set.Skipped)
	set.Shared = a.paths(set.Shared)
	set.Directory = a.host.root + set.Directory
	set.Roots = maps.Clone(set.Roots)
	for name, root := range set.Roots {
		set.Roots[name] = a.host.root + root
	}

	return set
}

func (a *fakeAgent) UpdatePins(ctx context.Context, update mounted.PinUpdate) error {
	update.PinSet = a.belowRoot(update.PinSet)
	update.Mounted = a.paths(update.Mounted)

	return a.site.step(ctx, true, func() error { return a.store.UpdatePins(update) })
}

func (a *fakeAgent) FindPins(_ context.Context, set mounted.PinSet) (map[string]mounted.PinnedCopy, error) {
	copies := a.store.FindPins(a.belowRoot(set))
	for name, pinned := range copies {
		pinned.Path = strings.TrimPrefix(pinned.Path, a.host.root)
		copies[name] = pinned
	}

	return copies, nil
}

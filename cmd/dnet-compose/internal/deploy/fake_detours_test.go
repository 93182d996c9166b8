package deploy

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/loader"
	"github.com/compose-spec/compose-go/v2/types"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/versions"
	"github.com/docker/libnetwork/test/deploy/story"
)

var _ story.Detours = (*fakeSite)(nil)

// otherDirectory is where a user moves the project's directory.
const otherDirectory = "/srv/moved"

// RunFromOtherDirectory implements story.Detours.
func (s *fakeSite) RunFromOtherDirectory(verb string, words ...string) (output string, ok bool) {
	usual := filepath.Join(s.hosts[0].root, fakeDirectory)
	moved := filepath.Join(s.hosts[0].root, otherDirectory)
	s.must(os.Rename(usual, moved))

	defer func(model *types.Project) {
		s.project = model
		s.must(os.Rename(moved, usual))
	}(s.project)

	details := types.ConfigDetails{WorkingDir: otherDirectory, ConfigFiles: []types.ConfigFile{{Content: []byte(s.composeFile)}}}

	var err error
	s.project, err = loader.LoadWithContext(s.t.Context(), details, func(o *loader.Options) {
		o.SetProjectName(story.Name, true)
		o.SkipValidation = true
		o.SkipInterpolation = true
	})
	s.must(err)

	return s.Run(story.Fault{}, verb, words...)
}

// UseOtherLogin implements story.Detours.
func (s *fakeSite) UseOtherLogin(isOther bool) { s.lacksSudoEverywhere = isOther }

// RunTask implements story.Detours.
func (s *fakeSite) RunTask(service string) (output, host string) {
	output, ok := s.Run(story.Fault{}, "run", service)
	if ok {
		host, _ = strings.CutSuffix(s.log[len(s.log)-1], " runs "+service)
	}

	return output, host
}

// Snapshot implements story.Detours. The host keeps its images and the project's files.
func (s *fakeSite) Snapshot(host string) (revert func()) {
	h := s.host(host)
	networks := slices.Clone(h.networks)

	var containers []*fakeContainer
	for _, c := range h.containers {
		saved := *c
		saved.held = nil
		containers = append(containers, &saved)
	}

	volumes := maps.Clone(h.volumes)
	for name, volume := range volumes {
		volumes[name] = new(*volume)
	}

	store := s.newAgent(h).store
	blobs := map[string][]byte{}
	for _, name := range []string{versions.PartBlob, versions.StampBlob} {
		var err error
		blobs[name], err = store.ReadBlob(story.Name, name)
		s.must(err)
	}

	return func() {
		for _, c := range h.containers {
			c.releaseMounts()
		}
		for name, data := range blobs {
			s.must(store.WriteBlob(story.Name, name, data))
		}

		h.containers = containers
		h.volumes = volumes
		h.networks = networks
		s.Power(host, true)
	}
}

// StartPlainly implements story.Detours.
func (s *fakeSite) StartPlainly(service string) {
	h := s.hosts[0]
	definition := s.project.Services[service]
	image := h.findImage(definition.Image)

	c := (&fakeCompose{site: s, host: h}).create(definition, story.Name+"-"+service+"-1")
	c.Image = definition.Image
	c.ImageID = image.ID
	c.image = contentOf(image)
	c.Labels[labelConfigHash] = "plain"
	c.Labels[project.LabelNumber] = "1"
	h.start(c)
}

package deploy

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/datamove"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/images"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/versions"
	"github.com/docker/libnetwork/cmd/internal/command"
	"github.com/docker/libnetwork/test/deploy/story"
)

// id returns the ID of the host's dnet.
func (h *fakeHost) id() string { return h.name + strings.Repeat("'", h.reinstalls) }

// Run implements story.Operator.
func (s *fakeSite) Run(fault story.Fault, verb string, words ...string) (output string, ok bool) {
	return s.runWithFault(verb, fault, words)
}

// RunWithoutFiles implements story.Operator.
func (s *fakeSite) RunWithoutFiles(host, verb string, words ...string) (output string, ok bool) {
	s.via(host, func() { output, ok = s.runWithFault(verb, story.Fault{}, words) })

	return output, ok
}

// via makes the commands of do run on a machine without the project's files, with --host ssh://HOST.
func (s *fakeSite) via(host string, do func()) {
	defer func(laptop *fakeLaptop, flag string) {
		s.laptop = laptop
		s.projectFlag = flag
		s.viaHost = ""
	}(s.laptop, s.projectFlag)

	s.useLaptop("visitor")
	s.projectFlag = story.Name
	s.viaHost = host
	do()
}

// loadText loads an outline. The fake Compose reads it too, and any file that is added to it.
func (s *fakeSite) loadText(ctx context.Context, call command.ComposeCall, hosts string) (*source, error) {
	loaded, err := loadProjectWithHosts(ctx, call, hosts)
	if err != nil {
		return nil, err
	}
	s.project = loaded.Project.Project

	loadWith := loaded.loadWith
	loaded.loadWith = func(ctx context.Context, file string) (*source, error) {
		extended, err := loadWith(ctx, file)
		if err == nil {
			s.project = extended.Project.Project
		}
		return extended, err
	}

	return loaded, nil
}

// Prune implements story.Operator. Like containerd's store, it leaves an image in use only its containers' tags.
func (s *fakeSite) Prune(host string) {
	h := s.host(host)

	h.images.list = slices.DeleteFunc(h.images.list, func(image *images.Image) bool {
		return !slices.ContainsFunc(h.containers, func(c *fakeContainer) bool { return c.ImageID == image.ID })
	})
	for _, image := range h.images.list {
		image.RepoTags = slices.DeleteFunc(image.RepoTags, func(tag string) bool {
			return !slices.ContainsFunc(h.containers, func(c *fakeContainer) bool { return images.Normalize(c.Image) == tag })
		})
	}
}

// Reinstall implements story.Operator.
func (s *fakeSite) Reinstall(host string) {
	h := s.host(host)
	for _, c := range h.containers {
		h.stop(c)
	}
	s.must(os.RemoveAll(h.root))
	s.must(os.RemoveAll(s.stateOf(h)))

	*h = fakeHost{name: h.name, architecture: h.architecture, root: h.root, volumes: map[string]*fakeVolume{}, reinstalls: h.reinstalls + 1}
	h.edited = map[string]time.Time{}
}

// SetVolume implements story.Operator.
func (s *fakeSite) SetVolume(host, volume, content string) {
	advanceClock(time.Second)

	h := s.host(host)
	if content == "" {
		delete(h.volumes, volume)
		return
	}

	h.volumes[volume].id = content
	h.volumes[volume].written = time.Now()
}

func (a *fakeAgent) ReadBlobs(_ context.Context, name string) ([][]byte, error) {
	return a.store.ReadBlobs(name)
}

func (a *fakeAgent) SetDataAside(ctx context.Context, aside datamove.Aside) error {
	return a.site.step(ctx, true, func() error {
		to := a.host.volumes[filepath.Base(filepath.Dir(aside.To))]
		if to == nil || to.id != "" {
			return fmt.Errorf("%s is no empty volume", aside.To)
		}

		from := a.host.volumeAt(aside.Path)
		to.id = from.id
		from.id = ""

		return nil
	})
}

// forgetRecord deletes all parts of the project's record and the marks, which leaves the hosts as plain Compose would.
func (s *fakeSite) forgetRecord() {
	for _, h := range s.hosts {
		s.must(s.newAgent(h).store.WriteBlob(story.Name, versions.PartBlob, nil))

		for _, volume := range h.volumes {
			volume.mark = nil
		}
	}
}

// readPart returns the text of a host's part of the project's record.
func (s *fakeSite) readPart(host string) string {
	part, err := s.newAgent(s.host(host)).store.ReadBlob(story.Name, versions.PartBlob)
	s.must(err)

	return string(part)
}

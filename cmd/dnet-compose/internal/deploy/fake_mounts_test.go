package deploy

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/mounted"
	"github.com/docker/libnetwork/test/deploy/story"
)

// heldFile is a bind mount's source as a fake container found it at its start. Like a real mount, the open file
// outlasts the replacement of its path.
type heldFile struct {
	*os.File
	entry mounted.Entry
}

// holdMounts opens the sources of a container that starts.
func (h *fakeHost) holdMounts(c *fakeContainer) {
	c.releaseMounts()
	c.held = map[string]heldFile{}
	c.readAtStart = map[string]string{}

	for _, m := range c.Mounts {
		path := h.root + m.Source
		if strings.HasPrefix(m.Source, fakeDirectory+"/") {
			c.readMount(path, strings.TrimPrefix(m.Source, fakeDirectory+"/"))
		}

		file, err := os.OpenFile(path, os.O_RDWR, 0)
		if err != nil {
			file, err = os.Open(path)
		}
		if err == nil {
			store := mounted.Store{State: filepath.Join(h.root, "no state")}
			sources := store.DescribeSources(mounted.SourceQuery{Roots: []string{path}})
			c.held[m.Source] = heldFile{File: file, entry: sources.Entries[path]}
		}
	}
}

// readMount notes the files of a mount in c.readAtStart. name is its path in the project.
func (c *fakeContainer) readMount(path, name string) {
	if text, err := os.ReadFile(path); err == nil {
		c.readAtStart[name] = string(text)
	}
	if name == story.Conf {
		for file, text := range story.ReadFiles(path) {
			c.readAtStart[filepath.Join(name, file)] = text
		}
	}
}

// findRunning returns the newest running container of a host.
func (h *fakeHost) findRunning() *fakeContainer {
	return slices.MaxFunc(h.containers, func(a, b *fakeContainer) int { return a.started.Compare(b.started) })
}

// ReadAtStart implements story.WritableSite.
func (s *fakeSite) ReadAtStart(host string) map[string]string {
	return s.host(host).findRunning().readAtStart
}

// ReadSetAside implements story.WritableSite.
func (s *fakeSite) ReadSetAside(host string) map[string]string {
	return story.ReadFiles(filepath.Join(s.stateOf(s.host(host)), "projects@"+host, s.project.Name, "overwritten"))
}

// WriteInContainer implements story.WritableSite. A container that mounts the file by itself writes to the one that it has started with.
func (s *fakeSite) WriteInContainer(host, name, content string, atStop bool, done func(before string)) {
	h := s.host(host)
	c := h.findRunning()
	path := filepath.Join(h.root, fakeDirectory, name)

	write := func() {
		before, _ := os.ReadFile(path) // it may be new

		var err error
		if held, isHeld := c.held[filepath.Join(fakeDirectory, name)]; isHeld {
			before, _ = io.ReadAll(io.NewSectionReader(held, 0, 1<<20))
			_, err = held.WriteAt([]byte(content), 0)
			err = errors.Join(err, held.Truncate(int64(len(content))))
		} else if content == "" {
			err = os.RemoveAll(path)
		} else {
			err = errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(content), 0o644))
		}

		s.must(err)
		done(string(before))
	}

	if atStop {
		c.atStop = write
	} else {
		write()
	}
}

// releaseMounts closes the sources of a container that stops, after its last write.
func (c *fakeContainer) releaseMounts() {
	if write := c.atStop; write != nil {
		c.atStop = nil
		write()
	}

	for _, file := range c.held {
		_ = file.Close() // its writes are not buffered
	}
	c.held = nil
}

func (a *fakeAgent) DescribeSources(_ context.Context, q mounted.SourceQuery) (mounted.Sources, error) {
	a.site.mu.Lock()
	defer a.site.mu.Unlock()

	sources := a.store.DescribeSources(mounted.SourceQuery{Directory: a.host.root + q.Directory, Roots: a.paths(q.Roots)})
	sources.Entries = withoutPrefix(sources.Entries, a.host.root)
	sources.LastChanges = withoutPrefix(sources.LastChanges, a.host.root)

	for _, use := range q.Uses {
		held := a.host.container(use.ContainerID).held[use.Root]
		was, wasErr := held.Stat()
		is, isErr := os.Stat(a.host.root + use.Root)
		if wasErr == nil && isErr == nil && !os.SameFile(was, is) {
			sources.Replaced[use] = held.entry
		}
	}

	return sources, nil
}

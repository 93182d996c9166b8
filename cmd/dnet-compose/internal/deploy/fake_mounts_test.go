package deploy

import (
	"context"
	"os"
	"path/filepath"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/mounted"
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

	for _, m := range c.Mounts {
		path := h.root + m.Source
		if file, err := os.Open(path); err == nil {
			store := mounted.Store{State: filepath.Join(h.root, "no state")}
			sources := store.DescribeSources(mounted.SourceQuery{Roots: []string{path}})
			c.held[m.Source] = heldFile{File: file, entry: sources.Entries[path]}
		}
	}
}

func (c *fakeContainer) releaseMounts() {
	for _, file := range c.held {
		_ = file.Close() // read only
	}
	c.held = nil
}

func (a *fakeAgent) DescribeSources(_ context.Context, q mounted.SourceQuery) (mounted.Sources, error) {
	a.site.mu.Lock()
	defer a.site.mu.Unlock()

	sources := a.store.DescribeSources(mounted.SourceQuery{Directory: a.host.root + q.Directory, Roots: a.paths(q.Roots)})
	sources.Entries = withoutPrefix(sources.Entries, a.host.root)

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

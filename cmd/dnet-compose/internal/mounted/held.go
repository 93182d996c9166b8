package mounted

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// A container that runs while Install replaces a writable file still has the old one, and may write to it when it stops. So
// Install keeps a hard link to that file, as COMMAND/VERSION/NAME in a private directory of the project, until ReleaseHeld.

// Release names the project whose held files are no longer in use.
type Release struct{ Project, Directory string }

func heldDirectory(project string) string { return TemporaryPrefix + "held-" + project }

// holdReplaced links the writable files that some changes discard.
func (st *staging) holdReplaced(changes []Change) {
	for _, c := range changes {
		if !c.IsShared || !c.Discards() || c.Was.Kind != File {
			continue
		}

		name := st.relativeName(c.Path)
		link := filepath.Join(heldDirectory(st.Project), commandDirectoryName(st.Began), c.Was.version(), name)
		if st.root.MkdirAll(filepath.Dir(link), 0o700) == nil {
			_ = st.root.Link(name, link) // the mount may be on another file system; the copy of keepDiscarded must then do
		}
	}
}

// ReleaseHeld removes the links to the files that Install has replaced. It first sets aside each file to which a container has written
// since, and returns the paths of those copies.
func (s *Store) ReleaseHeld(r Release) (kept []string, _ error) {
	held := filepath.Join(Resolve(r.Directory), heldDirectory(r.Project))
	if describe(held).Kind != Directory {
		return nil, nil
	}

	aside := filepath.Join(s.projectState(r.Project), overwrittenSubdir, commandDirectoryName(time.Now()))
	err := filepath.WalkDir(held, func(path string, d fs.DirEntry, err error) error {
		parts := strings.SplitN(relative(held, path), "/", 3)
		if err != nil || !d.Type().IsRegular() || len(parts) < 3 {
			return err
		}

		command, version, name := parts[0], parts[1], parts[2]
		entry := withSum(path, describe(path))
		if entry.version() == version {
			return nil
		}

		to := aside
		if describe(filepath.Join(to, name)).exists() { // several commands have replaced the file
			to += "-" + command
		}
		kept = append(kept, filepath.Join(to, name))

		return copyEntries(to, filepath.Join(held, command, version), map[string]Entry{name: entry}, nil)
	})
	if err != nil {
		return nil, err
	}

	return kept, os.RemoveAll(held)
}

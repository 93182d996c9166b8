// Package setup configures a host for Docker, podman or containerd, and undoes that. It keeps no state: it recognises its own
// files and lines by their content, and never replaces a setting of the user's.
package setup

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/durable"
)

// marker is a comment that identifies the files and lines that this package writes. It is omitted from file formats
// that have no comments.
const marker = "# dnet setup"

// Plan lists the file changes that configure a host, or that undo the configuration. It has no changes if the host is
// already in the desired state.
type Plan struct {
	Changes []Change
	// Notes tell the user what remains to be done by hand.
	Notes []string
	// Activate lists the commands to run after the files are changed, such as restarts of services. Each command is a
	// program name followed by its arguments.
	Activate [][]string
	// ActivatesEarlierChanges is true if Activate has only the commands that the host still needs, which may be for the
	// changes of an earlier run. If it is false, they are needed only along with Changes.
	ActivatesEarlierChanges bool
	// ServesDNS is true if Docker's containers send their DNS queries to the daemon through the host's firewall.
	ServesDNS bool
	// DockerAPI is the daemon's setting dockerapi before the changes, or empty if the file has none.
	DockerAPI string
}

// Change describes an edit to one file. The Was field holds the old content, and the Is field the new content. Empty
// content means that the file does not exist.
type Change struct {
	Path    string
	Was, Is string
	// Link is true if Path is a symbolic link. The Was and Is fields then hold link targets instead of file content.
	Link bool
	// Executable is true if the file is a script.
	Executable bool
	// Private is true if the file is for one user, whose umask then applies to new directories.
	Private bool
	// From, unless it is empty, is the path of a file that is renamed to Path. The other fields are then unused.
	From string
}

// String shows the lines that the change removes and adds.
func (c Change) String() string {
	out := c.Path + "\n"
	if c.From != "" {
		return out + "  + moved from " + c.From + "\n"
	}
	was, is := strings.Split(c.Was, "\n"), strings.Split(c.Is, "\n")
	for _, side := range []struct {
		sign         string
		lines, other []string
	}{{"-", was, is}, {"+", is, was}} {
		if c.Link {
			side.sign += " link to"
		}
		for _, line := range side.lines {
			if line != "" && !slices.Contains(side.other, line) {
				out += fmt.Sprintf("  %s %s\n", side.sign, line)
			}
		}
	}
	return out
}

// Apply makes all changes, or none.
func (p *Plan) Apply() error {
	for i, c := range p.Changes {
		err := c.apply()
		if err == nil {
			continue
		}
		for _, done := range slices.Backward(p.Changes[:i]) {
			err = errors.Join(err, done.revert())
		}
		if errors.Is(err, fs.ErrPermission) && !c.Private { // root does not change a user's files
			return cnm.E("", cnm.Forbidden, fmt.Errorf("%w; run it as root", err))
		}
		return err
	}
	return nil
}

func (c Change) apply() error {
	if c.From != "" {
		return rename(c.From, c.Path)
	}
	return c.write(c.Is)
}

func (c Change) revert() error {
	if c.From != "" {
		return rename(c.Path, c.From)
	}
	return c.write(c.Was)
}

func rename(from, to string) error {
	if err := os.Rename(from, to); err != nil {
		return err
	}
	return durable.SyncParent(to)
}

func (c Change) write(content string) error {
	if content == "" {
		err := durable.Remove(c.Path)
		if dir := filepath.Dir(c.Path); strings.Contains(dir, "/systemd/") && filepath.Ext(dir) == ".d" {
			_ = os.Remove(dir) // this fails harmlessly if the drop-in directory has other files
		}
		return err
	}
	if err := c.createDirectory(filepath.Dir(c.Path)); err != nil {
		return err
	}
	if c.Link {
		if err := os.Symlink(content, c.Path); err != nil {
			return err
		}
		return durable.SyncParent(c.Path)
	}
	path, mode := c.Path, fs.FileMode(0o644)
	if c.Executable {
		mode = 0o755
	}
	if info, err := os.Stat(path); err == nil {
		mode = info.Mode().Perm()
		if path, err = filepath.EvalSymlinks(path); err != nil {
			return err
		}
	}
	return durable.WriteFile(path, []byte(content), mode)
}

// createDirectory creates a directory and its missing parents. All users can read them whatever the umask is, unless the
// change is private.
func (c Change) createDirectory(path string) error {
	if _, err := os.Stat(path); c.Private || !errors.Is(err, fs.ErrNotExist) || filepath.Dir(path) == path {
		return durable.MkdirAll(path, 0o755)
	}

	if err := c.createDirectory(filepath.Dir(path)); err != nil {
		return err
	}
	if err := durable.MkdirAll(path, 0o755); err != nil {
		return err
	}
	return os.Chmod(path, 0o755)
}

// edit plans a change to the file at path, without writing the file. The callback gets the current content and returns
// the desired content. If the two are equal, nothing is added to the plan.
func (p *Plan) edit(path string, edit func(was string) (string, error)) error {
	was, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	is, err := edit(string(was))
	if err != nil {
		return cnm.E("", cnm.Invalid, fmt.Errorf("%s: %w", path, err))
	}
	if is != string(was) {
		p.Changes = append(p.Changes, Change{Path: path, Was: string(was), Is: is})
	}
	return nil
}

// file adds a change to the plan that writes a whole file, or removes it if undo is set. An existing file with
// different content is assumed to be the user's, and is left alone.
func (p *Plan) file(path, content string, undo bool) error {
	return p.edit(path, func(was string) (string, error) {
		switch {
		case was != "" && was != content:
			p.note("%s has other content, and is left unchanged", path)
			return was, nil
		case undo:
			return "", nil
		}
		return content, nil
	})
}

// changesFile reports whether the plan has a change to the file at path.
func (p *Plan) changesFile(path string) bool {
	return slices.ContainsFunc(p.Changes, func(c Change) bool { return c.Path == path })
}

func (p *Plan) note(format string, args ...any) {
	p.Notes = append(p.Notes, fmt.Sprintf(format, args...))
}

package deploy

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/mounted"
	"github.com/docker/libnetwork/cmd/internal/composefile"
	"github.com/docker/libnetwork/internal/util/shellcmd"
)

// leftPaths returns the two paths that leaveOverride may write, beside the project's first Compose file. Compose loads found automatically,
// and listed only if $COMPOSE_FILE names it.
func (j *job) leftPaths() (found, listed string) {
	directory := filepath.Dir(j.project.Files[0])
	return filepath.Join(directory, composefile.FoundName), filepath.Join(directory, composefile.ListedName)
}

func (j *job) heading() string {
	return composefile.Mark + " Project: " + j.project.Name + "\n" +
		"# It keeps a plain \"docker compose\" to this host's services. Do not edit, copy or commit it.\n"
}

// leaveOverride writes this host's override file where a plain "docker compose" loads it. Without the file, "docker compose up" would start
// all of the project's services on this host.
func (j *job) leaveOverride() {
	found, listed := j.leftPaths()
	if j.project.Name != j.project.PlainName { // the file would capture the commands for the directory's own project
		j.Notef("note: project %s is not the default of its directory, so nothing keeps a plain docker compose from starting a second copy of it\n", j.project.Name)
		if err := j.removeOverride(); err != nil {
			j.Notef("warning: %v\n", err)
		}
		return
	}
	var here *host
	if i := slices.IndexFunc(j.hosts, func(h *host) bool { return h.Here }); i >= 0 {
		here = j.hosts[i]
	}
	text, err := j.plan.NamelessOverride(j.lineOf(here))
	text = append([]byte(j.heading()), text...)
	if err == nil && (j.project.FindsOverride || j.isOurs(found)) {
		err = writeGenerated(found, text)
	}
	if err == nil && !j.project.FindsOverride {
		err = writeGenerated(listed, text)
	}
	switch {
	case err != nil:
		j.Notef("warning: a plain docker compose up here would start a second copy: %v\n", err)
	case !j.project.FindsOverride && !slices.Contains(j.project.Listed, listed):
		var names []string
		for _, path := range slices.Concat(j.project.Files, []string{listed}) {
			names = append(names, strings.TrimPrefix(path, j.project.WorkingDir+string(filepath.Separator)))
		}
		j.Notef("warning: a plain docker compose up here would start a second copy; to prevent that, put this line in .env:\nCOMPOSE_FILE=%s\n",
			shellcmd.Word(strings.Join(names, j.project.Separator)))
	}
}

// writeGenerated replaces a file atomically, unless it is the user's.
func writeGenerated(path string, text []byte) error {
	if _, err := os.Lstat(path); !errors.Is(err, fs.ErrNotExist) && !composefile.IsGenerated(path) {
		return fmt.Errorf("file %q is in the way", path)
	}
	if old, err := os.ReadFile(path); err == nil && bytes.Equal(old, text) {
		return nil
	}
	file, err := os.CreateTemp(filepath.Dir(path), mounted.TemporaryPrefix)
	if err != nil {
		return err
	}
	defer os.Remove(file.Name()) //nolint:errcheck // gone after the rename
	_, err = file.Write(text)
	if err := errors.Join(err, file.Chmod(0o644), file.Sync(), file.Close()); err != nil {
		return err
	}
	return os.Rename(file.Name(), path)
}

// isOurs reports whether leaveOverride has written a file for this project, and not for another one in the directory.
func (j *job) isOurs(path string) bool {
	text, err := os.ReadFile(path)
	first, _, _ := strings.Cut(j.heading(), "\n")
	return err == nil && strings.HasPrefix(string(text), first+"\n")
}

func (j *job) removeOverride() (err error) {
	found, listed := j.leftPaths()
	for _, path := range []string{found, listed} {
		if !j.isOurs(path) {
			continue
		}
		err = errors.Join(err, os.Remove(path))
		if slices.Contains(j.project.Listed, path) {
			j.Notef("note: before you use a plain docker compose, take %s out of COMPOSE_FILE\n", composefile.ListedName)
		}
	}
	return err
}

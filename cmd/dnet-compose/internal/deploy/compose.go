package deploy

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/docker/libnetwork/cmd/internal/composefile"
	"github.com/docker/libnetwork/internal/util/shellcmd"
)

// command returns Docker Compose for a host. It names all files, so that Compose does not find the one that leaveOverride writes.
func (j *job) command(ctx context.Context, h *host, verb string, flags, operands []string) (*exec.Cmd, error) {
	override := filepath.Join(j.scratch, h.Name+".yaml")
	text, err := j.plan.Override(h.Name)
	if err == nil {
		err = os.WriteFile(override, text, 0o600)
	}
	global := map[string][]string{
		"project-name": {j.project.Name}, "project-directory": {j.project.WorkingDir}, "file": slices.Concat(j.project.Files, []string{override}),
		"env-file": j.project.EnvFiles, "profile": j.Project.Profiles,
	}
	if j.DryRun {
		global["dry-run"] = []string{"true"}
	}
	args := slices.Concat([]string{h.target, "compose"}, passOn(global), passOn(j.Global), []string{verb}, flags, []string{"--"}, operands)
	cmd := exec.CommandContext(ctx, "docker", args...)
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	cmd.Stdout, cmd.Stderr = j.Stdout, j.Stderr
	return cmd, err
}

// compose runs Docker Compose for a host, under a heading.
func (j *job) compose(ctx context.Context, h *host, verb string, flags, services []string) error {
	j.Notef("%s: %s\n", h.Name, strings.Join(append([]string{verb}, services...), " "))
	cmd, err := j.command(ctx, h, verb, flags, services)
	if err != nil {
		return err
	}
	if j.Verb == "run" { // the streams belong to the user's command
		cmd.Stdout = j.Stderr
	} else {
		cmd.Stdin = j.Stdin
	}
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("%s: docker compose %s: %w", h.Name, verb, err)
	}
	return nil
}

// leftPaths returns the two places of the override that stays beside the project's first file.
func (j *job) leftPaths() (found, listed string) {
	directory := filepath.Dir(j.project.Files[0])
	return filepath.Join(directory, composefile.FoundName), filepath.Join(directory, composefile.ListedName)
}

func (j *job) heading() string {
	return composefile.Mark + " Project: " + j.project.Name + "\n" +
		"# It keeps a plain \"docker compose\" to this host's services. Do not edit, copy or commit it.\n"
}

// leaveOverride writes this host's override where a plain docker compose loads it. Otherwise that would start all services here.
func (j *job) leaveOverride() {
	found, listed := j.leftPaths()
	text, err := j.plan.Override(j.here)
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
	file, err := os.CreateTemp(filepath.Dir(path), ".dnet-compose-")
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
		if j.isOurs(path) {
			err = errors.Join(err, os.Remove(path))
		}
	}
	if slices.Contains(j.project.Listed, listed) {
		j.Notef("note: before you use a plain docker compose, take %s out of COMPOSE_FILE\n", composefile.ListedName)
	}
	return err
}

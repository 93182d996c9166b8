package compose

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/dropin"
	"github.com/docker/libnetwork/cmd/internal/composefile"
	"github.com/docker/libnetwork/cmd/internal/setup"
	"github.com/docker/libnetwork/internal/util/durable"
	"github.com/docker/libnetwork/internal/util/shellcmd"
)

// savedOverride is the override of the host with the checkout, saved where a plain "docker compose" loads it. Without the
// file, "docker compose up" would start all of the project's services on this host.
type savedOverride struct {
	*Runner
	// The file has one of two paths, beside the project's first Compose file. Compose loads foundPath automatically,
	// and listedPath only if $COMPOSE_FILE names it.
	foundPath, listedPath string
}

// SavedOverride returns the saved override of the runner's project, which need not exist.
func (r *Runner) SavedOverride() savedOverride {
	directory := filepath.Dir(r.written.Files[0])

	return savedOverride{
		Runner:     r,
		foundPath:  filepath.Join(directory, composefile.FoundName),
		listedPath: filepath.Join(directory, composefile.ListedName),
	}
}

func (o savedOverride) firstLine() string {
	return composefile.Mark + " Project: " + o.project.Name + "\n"
}

// Write saves the override for the host whose name in compose.hosts is hostName ("" if it is not listed).
// selectors are the flags with which the user has selected the project. If the file does not protect the project from a
// plain "docker compose", it tells the user how to change that. A failure is only a warning.
func (o savedOverride) Write(hostName string, selectors []string) {
	if o.project.Partial { // the saved override is that of the whole project
		return
	}

	warnings := slices.Concat(setup.CheckSystemCompose("/"), setup.CheckOwnCompose("/", setup.FindCaller(os.Getenv)))
	for _, warning := range warnings {
		o.Notef("warning: %s; to fix that, run: %s\n", warning.Message, warning.Fix)
	}

	// PlainName is the project that a plain "docker compose" selects here. It must not load another project's override.
	if o.project.Name != o.written.PlainName {
		o.adviseSetup(fmt.Sprintf("note: project %s is not the default project of its directory, "+
			"so a plain docker compose could start a second copy of it", o.project.Name), "")
		if err := o.Remove(); err != nil {
			o.Notef("warning: %v\n", err)
		}
		return
	}

	const secondCopy = "warning: a plain docker compose up here would start a second copy"
	if err := o.writeFiles(hostName); err != nil {
		o.adviseSetup(fmt.Sprintf("%s: %v", secondCopy, err), "")
		return
	}

	composeLoadsIt := o.written.FindsOverride || slices.Contains(o.written.Listed, o.listedPath)
	namesFiles := slices.ContainsFunc(selectors, func(flag string) bool { return strings.HasPrefix(flag, "--file=") })
	switch {
	case !composeLoadsIt:
		var names []string
		for _, path := range slices.Concat(o.written.Files, []string{o.listedPath}) {
			names = append(names, strings.TrimPrefix(path, o.written.WorkingDir+string(filepath.Separator)))
		}
		o.adviseSetup(secondCopy, "COMPOSE_FILE="+shellcmd.Word(strings.Join(names, o.written.Separator)))
	case namesFiles:
		o.adviseSetup("note: a plain docker compose up with --file would start a second copy", "")
	}
}

// adviseSetup prints a danger and its remedies, unless "docker compose" goes to dnet anyway. envLine is a line for .env
// that protects the commands without --file, or "".
func (o savedOverride) adviseSetup(danger, envLine string) {
	if dropin.IsActive() {
		return
	}

	o.Notef("%s; to prevent that, run: dnet setup compose\n", danger)
	if envLine != "" {
		o.Notef("for commands without --file, it is enough to put this line in .env:\n%s\n", envLine)
	}
}

// writeFiles writes the override to foundPath if Compose would load that automatically, and otherwise to listedPath. In
// the second case, a file that an earlier command has left at foundPath is updated too.
func (o savedOverride) writeFiles(hostName string) error {
	const purpose = "# It keeps a plain \"docker compose\" to this host's services. Do not edit, copy or commit it.\n"

	body, err := o.overrides.EncodeNameless(hostName)
	if err != nil {
		return err
	}
	text := append([]byte(o.firstLine()+purpose), body...)

	if o.written.FindsOverride || o.isOurs(o.foundPath) {
		if err := writeGenerated(o.foundPath, text); err != nil {
			return err
		}
	}
	if o.written.FindsOverride {
		return nil
	}

	return writeGenerated(o.listedPath, text)
}

// writeGenerated writes a file atomically, unless it already has that text. It refuses to replace a file that dnet has
// not generated.
func writeGenerated(path string, text []byte) error {
	if _, err := os.Lstat(path); !errors.Is(err, fs.ErrNotExist) && !composefile.IsGenerated(path) {
		return fmt.Errorf("file %q is in the way", path)
	}
	if old, err := os.ReadFile(path); err == nil && bytes.Equal(old, text) {
		return nil
	}

	return durable.WriteFile(path, text, 0o644)
}

// isOurs reports whether a file was saved for this project, and not for another one in the directory.
func (o savedOverride) isOurs(path string) bool {
	text, err := os.ReadFile(path)

	return err == nil && strings.HasPrefix(string(text), o.firstLine())
}

// Remove deletes this project's saved override from both paths.
func (o savedOverride) Remove() (err error) {
	for _, path := range []string{o.foundPath, o.listedPath} {
		if !o.isOurs(path) {
			continue
		}

		err = errors.Join(err, os.Remove(path))
		if slices.Contains(o.written.Listed, path) {
			o.Notef("note: before you use a plain docker compose, take %s out of COMPOSE_FILE\n", composefile.ListedName)
		}
	}

	return err
}

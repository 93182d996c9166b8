package deploy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/agent"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/cmdline"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/fleet"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/versions"
	"github.com/docker/libnetwork/cmd/internal/command"
	"github.com/docker/libnetwork/cmd/internal/composefile"
	"github.com/docker/libnetwork/cmd/internal/sshlogin"
	"github.com/docker/libnetwork/internal/cnm"
)

// A command that needs no service's definition also works without the project's files. It then loads the outline from
// the project's record as its project.

// otherOutlineError ends a command before it has changed anything, so that it starts again with the record's outline.
type otherOutlineError struct{ outline versions.Outline }

// Error implements error.
func (e otherOutlineError) Error() string {
	return "the hosts disagree about project " + e.outline.Project + "; run up in its directory"
}

// projectFinder finds the project of a command.
type projectFinder struct {
	call     command.ComposeCall
	programs fleet.Programs
	scratch  string
	// These are hasProjectFiles, loadProject and loadProjectWithHosts. Tests substitute them.
	hasFiles  func(command.ComposeCall) bool
	loadFiles func(context.Context, command.ComposeCall) (*source, error)
	loadText  func(ctx context.Context, call command.ComposeCall, hosts string) (*source, error)
}

// run finds the project, and calls perform with it. It does so again if the hosts turn out to have another outline.
func (f projectFinder) run(ctx context.Context, perform func(*source) error) error {
	const maxAttempts = 3

	loaded, err := f.find(ctx)
	for attempt := 1; err == nil; attempt++ {
		err = perform(loaded)

		other, isOther := errors.AsType[otherOutlineError](err)
		if !isOther || attempt == maxAttempts {
			break
		}

		selectors := loaded.formatSelectors(f.call)
		if loaded, err = f.loadOutline(ctx, other.outline); err == nil {
			loaded.selectors = selectors
		}
	}

	return err
}

// find returns the project of the files or, if there are none or --host names a host, that of the record.
func (f projectFinder) find(ctx context.Context) (*source, error) {
	call := f.call
	name := cmp.Or(call.Project.ProjectName, os.Getenv("COMPOSE_PROJECT_NAME"))
	needsFiles := plan.NeedsFiles(call.Verb)

	if call.ViaIsFlag && needsFiles {
		return nil, project.Invalidf("%s needs the project's files, and takes its hosts from %s; run it in the project's directory, "+
			"without --host", call.Verb, project.FileName)
	}

	isSelected := name != "" || call.Verb == "ls"
	if !needsFiles && isSelected && (call.ViaIsFlag || !f.hasFiles(call)) {
		return f.fetch(ctx, name)
	}

	loaded, err := f.loadFiles(ctx, call)
	if err != nil {
		return nil, err
	}
	if call.ViaIsFlag {
		return f.fetch(ctx, loaded.Name)
	}

	return loaded.relocate(ctx, f.scratch)
}

// hasProjectFiles reports whether a command names Compose files, or runs in the directory of a project. For ls, that
// project must have a compose.hosts.
func hasProjectFiles(call command.ComposeCall) bool {
	files, err := composefile.Find(call.Files, call.Directory, call.Project)
	if err != nil {
		return len(call.Files) > 0 || !errors.Is(err, cnm.NotFound)
	}

	_, err = os.Stat(filepath.Join(cmp.Or(call.Directory, filepath.Dir(files.Files[0])), project.FileName))

	return call.Verb != "ls" || err == nil
}

// fetch loads the outline that this host, or the host of --host, has of a project.
func (f projectFinder) fetch(ctx context.Context, name string) (*source, error) {
	line := project.Host{Name: "localhost"}
	if f.call.Via != "" {
		login, err := sshlogin.Parse(f.call.Via)
		if err != nil {
			return nil, err
		}
		line = project.Host{Name: login.Host, Address: "ssh://" + f.call.Via}
	}

	outlines, err := f.readOutlines(ctx, line, name)
	if err != nil {
		return nil, cnm.Wrap(line.Name, err)
	}

	if f.call.Verb == "ls" {
		loaded, err := f.loadOutline(ctx, project.JoinOutlines(line, outlines))
		if err == nil {
			loaded.outline = nil // no record has it
		}
		return loaded, err
	}

	if len(outlines) == 0 {
		return nil, cnm.E("", cnm.NotFound, fmt.Errorf("%s has no record of project %q; go to the project's directory, "+
			"or name one of its administrator hosts with --host ssh://HOST", line.Name, name))
	}

	return f.loadOutline(ctx, outlines[0])
}

// readOutlines returns the outline that a host has of a project, if any. For ls, it returns those of all projects.
func (f projectFinder) readOutlines(ctx context.Context, line project.Host, name string) (outlines []versions.Outline, _ error) {
	ctx, cancel := fleet.WithRequestTimeout(ctx)
	defer cancel()

	err := fleet.WithAgentOf(ctx, f.programs, f.call.Daemon, line, func(hostAgent agent.Host) (err error) {
		if f.call.Verb != "ls" {
			outlines, err = readOutline(ctx, hostAgent, name)
			return err
		}

		parts, err := hostAgent.ReadBlobs(ctx, versions.PartBlob)
		outlines = parseOutlines(parts...)
		return err
	})

	return outlines, err
}

// readOutline returns the outline in a host's part of a project's record, or nothing.
func readOutline(ctx context.Context, blobs agent.Blobs, projectName string) ([]versions.Outline, error) {
	part, err := blobs.ReadBlob(ctx, projectName, versions.PartBlob)
	if err != nil || len(part) == 0 {
		return nil, err
	}
	if _, err := versions.Parse(part); err != nil {
		return nil, cnm.Wrap("the project's record", err)
	}

	return parseOutlines(part), nil
}

// parseOutlines returns the outlines in those of some parts that are readable and have one.
func parseOutlines(parts ...[]byte) []versions.Outline {
	var outlines []versions.Outline
	for _, part := range parts {
		if record, err := versions.Parse(part); err == nil && record.Outline != nil {
			outlines = append(outlines, *record.Outline)
		}
	}

	return outlines
}

// loadOutline loads an outline as a project, for which no host is the local one.
func (f projectFinder) loadOutline(ctx context.Context, outline versions.Outline) (*source, error) {
	text, err := project.OutlineFile(outline, f.call.Verb)
	if err != nil {
		return nil, cnm.Wrap("the project's record", err)
	}

	file := filepath.Join(f.scratch, "outline.yaml")
	if err := os.WriteFile(file, text, 0o600); err != nil {
		return nil, err
	}

	// With an environment file of its own, Compose does not look for one in the directory.
	variables := filepath.Join(f.scratch, "outline.env")
	if err := writeVariables(variables, outline, nil); err != nil {
		return nil, err
	}

	call := f.call
	call.Files = []string{file}
	call.Directory = outline.Directory
	call.Project.ProjectName = outline.Project
	call.Project.EnvFiles = []string{variables}

	loaded, err := f.loadText(ctx, call, outline.Hosts)
	if err != nil {
		return nil, cnm.Wrap("the project's record", err)
	}

	loaded.outline = &outline
	loaded.selectors = []string{"--project-name=" + outline.Project}
	loaded.useCheckout(outline.Directory, project.Checkout{})

	return loaded, nil
}

// writeVariables writes the environment file of an outline.
func writeVariables(path string, outline versions.Outline, secrets map[string]string) error {
	escaper := strings.NewReplacer(`\`, `\\`, `"`, `\"`, `$`, `\$`, "\n", `\n`, "\r", `\r`)

	text := fmt.Appendf(nil, "COMPOSE_COMPATIBILITY=%t\n", outline.Compatible)
	for _, name := range lists.SortedKeys(secrets) {
		text = fmt.Appendf(text, "%s=\"%s\"\n", name, escaper.Replace(secrets[name]))
	}

	return os.WriteFile(path, text, 0o600)
}

// FormatSelectors returns the flags with which a printed command selects the project.
func (p *source) formatSelectors(call command.ComposeCall) []string {
	if !p.placed.HasFiles() {
		return p.selectors
	}

	return cmdline.FormatSelectors(call, p.withUserFiles())
}

// checkOutline returns an otherOutlineError if the command has loaded an outline that a later deployment has replaced.
// A rollback from a checkout needs the outline too, because the checkout need not be the one that was deployed.
func (j *job) checkOutline() error {
	if j.store == nil || j.store.Record == nil || j.store.Record.Outline == nil {
		return nil
	}

	recorded := *j.store.Record.Outline
	isOutdated := j.source.outline != nil && *j.source.outline != recorded
	rollsBackFromCheckout := j.options.Kind == plan.Restore && j.project.Checkout != nil && j.source.outline == nil
	if isOutdated || rollsBackFromCheckout {
		return otherOutlineError{recorded}
	}

	return nil
}

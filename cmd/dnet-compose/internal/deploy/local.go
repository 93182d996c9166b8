package deploy

import (
	"context"
	"errors"
	"os"
	"slices"
	"strings"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/cmdline"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/console"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/fleet"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/surveyor"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/target"
	"github.com/docker/libnetwork/cmd/internal/command"
	"github.com/docker/libnetwork/cmd/internal/composefile"
)

// needsNoOtherHost reports whether a command needs no other host, and thus no compose.hosts.
func needsNoOtherHost(ctx context.Context, call command.ComposeCall, selection target.Selection) bool {
	switch call.Verb {
	case "bridge", "publish", "version":
		return true
	case "push": // from another directory, a host has built the images
		return selection.File.FindHostDirectory("any") == ""
	case "build":
		return call.Flags.IsSet("check") || call.Flags.IsSet("print")
	case "config":
		return !asksForOverride(ctx, call, selection)
	default:
		return false
	}
}

// asksForOverride reports whether the command is "config HOST", which prints a host's override, rather than Compose's
// own "config [SERVICE...]". A single argument counts as a host unless it names a service and no host.
func asksForOverride(ctx context.Context, call command.ComposeCall, selection target.Selection) bool {
	if len(call.Args) != 1 || strings.HasPrefix(call.Args[0], "-") {
		return false
	}
	name := call.Args[0]

	files, err := composefile.Load(ctx, selection.Files, selection.Directory, selection.Options)
	if err != nil {
		return true // loadProject reports the error
	}
	if _, isService := files.AllServices()[name]; !isService {
		return true
	}

	if !selection.HasFile {
		return false
	}
	placed, err := selection.File.Place(files.Project)
	if err != nil {
		return true // loadProject reports the error
	}

	return slices.ContainsFunc(placed.Hosts, func(h project.Host) bool { return h.Name == name })
}

// runLocally runs plain Compose on the user's files, without the saved override. It does not load the project, since
// commands such as "config --variables" work on one that cannot be loaded.
func runLocally(ctx context.Context, call command.ComposeCall, selection target.Selection) error {
	if selection.LacksTarget() && call.Verb != "version" {
		return selection.ExplainMissingFile()
	}
	call.Files = selection.Files
	call.Project = selection.Options

	// If the files cannot be found, Compose either needs none or reports that itself.
	if files, err := composefile.Find(call.Files, call.Directory, call.Project); err == nil {
		call.Files = files.Files
		call.Project.EnvFiles = files.EnvFiles
	}

	if call.Verb == "config" && len(selection.UsedLines.EnvFiles) > 0 {
		scratch, err := makeScratchDir()
		if err != nil {
			return err
		}
		defer os.RemoveAll(scratch) //nolint:errcheck // it is temporary

		if loaded, err := loadSelection(ctx, call, selection); err == nil { // otherwise Compose shows what it can
			path, err := loaded.writeEnvReplacement(scratch)
			if err != nil {
				return err
			}
			if path != "" {
				call.Files = append(call.Files, path)
			}
		}
	}

	selectors := command.ComposeFlags{"file": call.Files, "env-file": call.Project.EnvFiles, "profile": call.Project.Profiles}
	if call.Project.ProjectName != "" {
		selectors["project-name"] = []string{call.Project.ProjectName}
	}
	if call.Directory != "" {
		selectors["project-directory"] = []string{call.Directory}
	}

	args := slices.Concat([]string{"compose"}, cmdline.FormatFlags(selectors), cmdline.FormatFlags(call.Global))
	if call.DryRun {
		args = append(args, "--dry-run")
	}
	args = slices.Concat(args, []string{call.Verb}, cmdline.FormatFlags(call.Flags), call.Args)

	return console.AsExitStatus(fleet.System{}.Docker(ctx, nil, fleet.DockerCall{Args: args, Stdin: call.Stdin, Stdout: call.Stdout, Stderr: call.Stderr}))
}

// config prints the override of a host.
func (j *job) config(ctx context.Context) error {
	name := j.options.Args[0]
	if err := j.project.CheckHostName(name); err != nil {
		return err
	}

	var found survey.Survey
	if j.project.HasExternal() { // only the hosts know which external networks are dnet's
		var err error
		found, err = j.survey(ctx, surveyor.Scope{})
		if err := errors.Join(err, j.fleet.UnreachableError()); err != nil {
			j.Notef("warning: cannot tell which external networks are dnet's: %v\n", err)
		}
	}

	text, err := j.chooseOverrides(found, nil).Encode(name)
	if err != nil {
		return err
	}
	_, err = j.Stdout.Write(text)

	return err
}

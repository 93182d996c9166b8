package command

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/docker/libnetwork/client"
	"github.com/docker/libnetwork/cmd/internal/declaration"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
)

// declarationFlags name a declaration.
type declarationFlags struct {
	files []string
	owner string
	// within is when the declaration must be confirmed; zero is never.
	within time.Duration
}

func (a *app) confirmDeclaration(ctx context.Context, c *client.Client, f declarationFlags) error {
	if len(f.files) == 0 && f.owner == "" {
		return cnm.E("", cnm.Invalid, errors.New("what is missing: -f FILE, or --owner NAME, of what is confirmed"))
	}
	owner, err := declaration.OwnerOf(ctx, a.source(f))
	if err != nil {
		return err
	}
	return c.Confirm(ctx, owner)
}

func (a *app) source(f declarationFlags) declaration.Source {
	return declaration.Source{Files: f.files, Owner: f.owner, Stdin: a.Stdin, Compose: a.Compose}
}

func (f *declarationFlags) add(cmd *cobra.Command) {
	cmd.Flags().StringArrayVarP(&f.files, "filename", "f", nil, "`file` with the declaration or a compose file, a folder of such files, or - for the standard input; repeatable")
	cmd.Flags().StringVar(&f.owner, "owner", "", "`name` of the declaration (default: the file's, without its ending, or the name of a compose file's project)")
}

func (a *app) applyCommand() *cobra.Command {
	var flags declarationFlags
	var dryRun, confirmed bool
	var confirm time.Duration
	var form formatter
	cmd := &cobra.Command{
		Use: "apply -f FILE", Short: "Make networks, services and containers' networks what a file says",
		Long: `Compare a file with what there is, and make what differs as the file says: all of it, or nothing if a step fails.
What the file has named before and does not any more is deleted; what was made otherwise stays as it is.

With --confirm 60s the daemon takes it back after that time, unless "dnet apply --confirmed" comes before: for changes that
may cut you off.

The file is YAML or JSON with the keys networks, services and containers, as "dnet get" prints them, or a compose file: then it
has the project's networks, and which containers are in them at which names, addresses and published ports.`,
		Example: "  dnet diff -f shop.yaml\n  dnet apply -f shop.yaml\n  dnet get --owner shop\n  dnet apply -f compose.yaml",
		Args:    exactly(), ValidArgsFunction: cobra.NoFileCompletions,
	}
	flags.add(cmd)
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "only show what differs")
	cmd.Flags().DurationVar(&confirm, "confirm", 0, "take it back after this `time`, such as 60s, unless it is confirmed")
	cmd.Flags().BoolVar(&confirmed, "confirmed", false, "keep what was applied with --confirm; the file only says whose it is")
	cmd.MarkFlagsMutuallyExclusive("confirmed", "confirm", "dry-run")
	addFormat[httpapi.ApplyReport](a, cmd, &form, "table")
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Client, _ []string) error {
		if confirmed {
			return a.confirmDeclaration(ctx, c, flags)
		}
		if confirm < 0 {
			return invalid("time", confirm.String(), "is negative")
		}
		flags.within = confirm
		_, err := a.apply(ctx, c, flags, dryRun, &form)
		return err
	})
	return cmd
}

func (a *app) diffCommand() *cobra.Command {
	var flags declarationFlags
	var form formatter
	cmd := &cobra.Command{
		Use: "diff -f FILE", Short: "Show what \"apply\" would change; the exit code is 1 if that is anything",
		Example: "  dnet diff -f shop.yaml",
		Args:    exactly(), ValidArgsFunction: cobra.NoFileCompletions,
	}
	flags.add(cmd)
	addFormat[httpapi.ApplyReport](a, cmd, &form, "table")
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Client, _ []string) error {
		differs, err := a.apply(ctx, c, flags, true, &form)
		if err == nil && differs {
			return exitCode(1)
		}
		return err
	})
	return cmd
}

// apply reads a declaration and does what declare does.
func (a *app) apply(ctx context.Context, c *client.Client, flags declarationFlags, dryRun bool, form *formatter) (differs bool, err error) {
	if len(flags.files) == 0 {
		return false, cnm.E("", cnm.Invalid, errors.New("what is missing: -f FILE, with the declaration"))
	}
	declared, err := declaration.Read(ctx, a.source(flags))
	if err != nil {
		return false, err
	}
	for _, note := range declared.Notes {
		a.notef("note: %s\n", note)
	}
	if declared.Project {
		if err := wantContainers(ctx, c, declared); err != nil {
			return false, err
		}
	}
	declared.ConfirmSeconds = flags.within.Seconds()
	return a.declare(ctx, c, declared.Apply, dryRun, form, "dnet apply -f "+strings.Join(flags.files, " -f "))
}

// declare sends a declaration, prints the steps, and reports whether there are any. After a dry run it says by which command they are done.
func (a *app) declare(ctx context.Context, c *client.Client, declared httpapi.Apply, dryRun bool, form *formatter, command string) (differs bool, err error) {
	report, err := c.Apply(ctx, declared, dryRun)
	if err != nil {
		return false, err
	}
	a.warn(report.Warnings)
	differs = len(report.Steps) > 0
	if form.text != "table" {
		return differs, form.print(report)
	}
	for _, step := range report.Steps {
		a.printf("%s\n", a.stepLine(step))
		for _, detail := range step.Details {
			a.printf("    %s\n", detail)
		}
	}
	switch {
	case !differs:
		a.notef("all is as declared\n")
	case !report.ConfirmUntil.IsZero():
		a.notef("it is taken back at %s; to keep it: dnet apply --confirmed --owner %s\n", report.ConfirmUntil.Local().Format(time.TimeOnly), declared.Owner)
	case dryRun:
		a.notef("nothing was changed; to do it: %s\n", command)
	}
	return differs, nil
}

func (a *app) warn(warnings []string) {
	for _, text := range warnings {
		a.notef("warning: %s\n", text)
	}
}

func (a *app) stepLine(step httpapi.ApplyStep) string {
	colour := map[string]string{"create": green, "delete": red}[step.Action]
	if colour == "" {
		colour = yellow
	}
	line := a.colour(colour, step.Action) + " " + step.Kind + " " + step.Name
	if step.Network != "" {
		line += " in network " + step.Network
	}
	return line
}

func (a *app) getCommand() *cobra.Command {
	var owner string
	var form formatter
	cmd := &cobra.Command{
		Use: "get", Short: "Print what there is as a file for \"apply\"",
		Long: `Print networks, services, and the networks of containers, in the form that "dnet apply" takes: applied where it comes
from, it changes nothing. Addresses are printed as they are now; without them, apply leaves those that there are, and chooses free ones
for what is new.`,
		Example: "  dnet get > all.yaml\n  dnet get --owner shop --format json",
		Args:    exactly(), ValidArgsFunction: cobra.NoFileCompletions,
	}
	cmd.Flags().StringVar(&owner, "owner", "", "`name` of a declaration: only what it has made")
	bindFormat[httpapi.Declaration](a, cmd, &form, "yaml", "o")
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Client, _ []string) error {
		if form.text == "table" {
			return invalid("format", "table", "a declaration has no table; want yaml, json or a template")
		}
		all, err := c.Declaration(ctx, owner)
		if err != nil {
			return err
		}
		return form.print(all)
	})
	return cmd
}

package command

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/docker/libnetwork/client"
	"github.com/docker/libnetwork/cmd/internal/setup"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
)

func (a *app) repairCommand() *cobra.Command {
	var options client.RepairOptions
	var form formatter
	cmd := &cobra.Command{
		Use: "repair", Short: "Restore links, addresses, routes and firewall rules to the recorded state",
		Long: `Compare the kernel's state with the daemon's records and fix the differences. The exit code is 1 if
something cannot be repaired. A repair also ends the reports of lost records and of replaced
networks by "dnet doctor".

With --controller, delete what another controller left on this host after its records were lost.
Its containers lose their networks.`,
		Example: "  dnet repair --dry-run\n  dnet repair\n  dnet repair --controller 0123456789ab",
		Args:    exactly(), ValidArgsFunction: cobra.NoFileCompletions,
	}
	cmd.Flags().BoolVar(&options.DryRun, "dry-run", false, "show the differences without changing anything")
	cmd.Flags().StringVar(&options.Controller, "controller", "", "delete the leftovers of the controller with this 12-digit `id`, as shown by dnet doctor")
	addFormat[httpapi.RepairReport](a, cmd, &form, "table")
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Client, _ []string) error {
		options.Progress = a.progress
		report, err := c.Repair(ctx, options)
		a.endProgress()
		if err != nil {
			return err
		}
		if form.text != "table" {
			err = form.print(report)
		} else {
			a.showRepair(report)
		}
		if err == nil && len(report.Errors) > 0 {
			return exitCode(1)
		}
		return err
	})
	return cmd
}

// progress prints the progress of a repair. On a terminal it overwrites one line.
func (a *app) progress(p httpapi.RepairProgress) {
	if a.errorTerminal {
		a.notef("\r\x1b[K%d of %d %s", p.Done, p.Total, p.Subject)
		return
	}
	a.notef("%d of %d %s\n", p.Done, p.Total, p.Subject)
}

func (a *app) endProgress() {
	if a.errorTerminal {
		a.notef("\r\x1b[K")
	}
}

func (a *app) showRepair(report httpapi.RepairReport) {
	for _, d := range report.Differences {
		a.printf("%s\n", d.Subject)
		for _, change := range d.Changes {
			a.printf("  %s\n", change)
		}
	}
	for _, problem := range report.Errors {
		a.printf("%s: %s\n", a.colour(red, "not repaired"), problem)
	}
	switch {
	case len(report.Differences) == 0 && len(report.Errors) == 0:
		a.notef("nothing differs from the records\n")
	case report.DryRun:
		a.notef("nothing was changed; fix: dnet repair\n")
	}
}

func (a *app) doctorCommand() *cobra.Command {
	var all, fix, rollback bool
	var from []string
	var form formatter
	cmd := &cobra.Command{
		Use: "doctor", Short: "Check the host and the daemon for problems",
		Long: `Check the host and the daemon for problems, and suggest fixes. The exit code is 1 if any finding
is an error. Each published TCP service gets a few connections, without data.

With --rollback, list instead what stands in the way of installing the previous release on this host.`,
		Example: "  dnet doctor\n  dnet doctor --all\n  sudo dnet doctor --fix\n  dnet doctor --rollback",
		Args:    exactly(), ValidArgsFunction: cobra.NoFileCompletions,
	}

	cmd.Flags().BoolVarP(&all, "all", "a", false, "also show the checks that passed and, on a terminal, all notes")
	cmd.Flags().BoolVar(&fix, "fix", false, "first run the commands that open this host's firewall")
	cmd.Flags().BoolVar(&rollback, "rollback", false, "list what stands in the way of a rollback to the previous release")
	cmd.Flags().StringSliceVar(&from, "from", nil, "only check that the firewall admits a new host at this IP `address`; repeatable")
	cmd.MarkFlagsMutuallyExclusive("from", "rollback")
	addFormat[httpapi.Finding](a, cmd, &form, "table")

	cmd.RunE = a.asking(func(ctx context.Context, c *client.Client, _ []string) error {
		if err := checkAnswers(ctx, c, firstAnswerTime); err != nil {
			return err
		}

		var findings []httpapi.Finding
		var err error
		switch {
		case fix && !rollback && a.usesSSH():
			findings, err = a.fixOverSSH(ctx, from)
		case cmd.Flags().Changed("from"):
			findings, err = a.checkClusterPorts(ctx, c, from, fix)
		default:
			findings, err = a.examine(ctx, c, fix, rollback)
		}
		if err != nil {
			return err
		}

		if form.text == "table" {
			showPassed := all || rollback || len(from) > 0
			a.showFindings(findings, showPassed)
		} else if err := printList(&form, findings); err != nil {
			return err
		}

		if slices.ContainsFunc(findings, func(f httpapi.Finding) bool { return f.Level == httpapi.LevelError }) {
			return exitCode(1)
		}
		return nil
	})
	return cmd
}

// firstAnswerTime is how long "dnet doctor" waits for a first sign of life from the daemon. The checks themselves may take longer.
const firstAnswerTime = 10 * time.Second

// checkAnswers returns an error if the daemon's socket is open, but a request that needs no work gets no answer within limit. It
// leaves other errors to the next request.
func checkAnswers(ctx context.Context, c *client.Client, limit time.Duration) error {
	limited, cancel := context.WithTimeout(ctx, limit)
	defer cancel()

	if _, err := c.Version(limited); err == nil || limited.Err() == nil || ctx.Err() != nil {
		return nil
	}
	silence := fmt.Errorf("the daemon has not answered within %s: it is still starting, is frozen, or is out of file descriptors", limit)
	return advise(cnm.E("", cnm.Timeout, silence), "read its log with: journalctl -u dnet; unless it is starting, restart it: systemctl restart dnet")
}

// examine returns the findings of "dnet doctor". With fix, it opens the firewall where a finding asks for that, and
// checks again. With rollback, it returns only the obstacles to a downgrade.
func (a *app) examine(ctx context.Context, c *client.Client, fix, rollback bool) ([]httpapi.Finding, error) {
	switch {
	case rollback && fix:
		return nil, invalid("flag", "--fix", "cannot be combined with --rollback")
	case rollback:
		return c.CheckRollback(ctx)
	}

	findings, err := c.Doctor(ctx)
	if err != nil {
		return nil, err
	}
	if fix && slices.ContainsFunc(findings, needsOpening) {
		if err := a.fixFirewall(ctx, c, findings); err != nil {
			return nil, err
		}
		if findings, err = a.doctorAfterFix(ctx, c); err != nil {
			return nil, err
		}
	}
	return a.addVersionWarning(ctx, c, a.addOwnComposeWarnings(c, findings))
}

// addVersionWarning adds a warning after the other problems if the daemon's version differs from this program's.
func (a *app) addVersionWarning(ctx context.Context, c *client.Client, findings []httpapi.Finding) ([]httpapi.Finding, error) {
	if a.usesSSH() { // this program is not part of the host's installation
		return findings, nil
	}

	daemonVersion, err := c.Version(ctx)
	if err != nil || daemonVersion == a.Version {
		return findings, err
	}

	warning := httpapi.Finding{
		Check:   "release",
		Level:   httpapi.LevelWarning,
		Message: fmt.Sprintf("this command has the version %q, and the daemon %q", a.Version, daemonVersion),
		Fix:     "install one release, and restart the daemon; programs in /usr/local hide those of the package until you run: make uninstall",
	}
	return setup.InsertWarnings(findings, warning), nil
}

func isProblem(f httpapi.Finding) bool {
	return f.Level == httpapi.LevelWarning || f.Level == httpapi.LevelError
}

func (a *app) showFindings(findings []httpapi.Finding, all bool) {
	colours := map[string]string{httpapi.LevelOK: green, httpapi.LevelInfo: "0", httpapi.LevelWarning: yellow, httpapi.LevelError: red}
	troubled := make(map[string]bool)
	for _, f := range findings {
		troubled[f.Check] = troubled[f.Check] || isProblem(f)
	}
	well, noted, hide := 0, 0, a.outTerminal && !all
	for _, f := range findings {
		if f.Level == httpapi.LevelOK {
			well++
			if !all {
				continue
			}
		}
		// On a terminal, hide an informational finding unless the same check also reported a warning or an error.
		if f.Level == httpapi.LevelInfo && !troubled[f.Check] {
			noted++
			if hide {
				continue
			}
		}
		pad := strings.Repeat(" ", max(0, len(httpapi.LevelWarning)-len(f.Level)))
		a.printf("%s%s  %s: %s\n", a.colour(colours[f.Level], f.Level), pad, f.Check, f.Message)
		label := "fix:"
		for line := range strings.Lines(f.Fix) {
			a.printf("         %4s %s\n", label, strings.TrimSuffix(line, "\n"))
			label = ""
		}
	}
	notes := ""
	if noted > 0 {
		notes = fmt.Sprintf(", %d with notes only", noted)
		if hide {
			notes += " (dnet doctor --all shows them)"
		}
	}
	a.notef("%d checks, %d passed%s\n", len(findings), well, notes)
}

package command

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"github.com/docker/libnetwork/client"
	"github.com/docker/libnetwork/cmd/internal/setup"
	"github.com/docker/libnetwork/cmd/internal/sshlogin"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
)

func (a *app) setupComposeCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "compose", Short: `Make "docker compose" go to dnet for the projects that dnet deploys`, Args: exactly(),
		Long: `Installs scripts that come before Docker's Compose plugin and docker-compose, so that a project's own scripts work on
all its hosts. They run "dnet compose" if it has deployed the project from that directory, and otherwise Docker's Compose.

As root, the command installs the scripts for all users, and tests root's SSH logins to the projects' other hosts.
Any other user's setup changes only that user's ~/.docker, whose Compose would come before root's script.`,
	}

	var f setupFlags
	f.bind(a, cmd)

	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		caller := setup.FindCaller(a.Getenv)
		plan, err := setup.Compose(f.Options, caller)
		if err != nil {
			return cnm.Wrap("set up Compose", err)
		}

		if caller.UID == 0 && !f.Undo && filepath.Clean(f.Root) == "/" {
			plan.Notes = append(plan.Notes, a.tryLogins(cmd.Context())...)
		}
		return cnm.Wrap("set up Compose", a.applySetupPlan(cmd.Context(), f, plan))
	}

	return cmd
}

// tryLogins logs in to the other hosts of the projects that this host knows, and of the one in the current directory. It
// returns a note for each login that fails.
func (a *app) tryLogins(ctx context.Context) []string {
	if a.Projects == nil {
		return nil
	}

	deployed, deployedErr := a.Projects.ListDeployedLogins(ctx)
	current, _, currentErr := a.findProjectLogins(ctx)
	var logins []sshlogin.Target
	for _, login := range slices.Concat(deployed, current) {
		if !slices.Contains(logins, login) {
			logins = append(logins, login)
		}
	}

	failures := make([]error, len(logins))
	var group sync.WaitGroup
	for i, login := range logins {
		group.Go(func() { failures[i] = login.TryUnattended(ctx) })
	}
	group.Wait()

	var notes []string
	for i, err := range failures {
		if err != nil {
			notes = append(notes, fmt.Sprintf("root cannot log in to %s (%v). Under sudo or root's cron, \"docker compose stop\" "+
				"would stop only this host's services, and \"up\" would be refused. Give root a key, and test it with: %s",
				logins[i], err, "sudo ssh "+strings.Join(logins[i].Words(), " ")+" true"))
		}
	}
	if err := cmp.Or(deployedErr, currentErr); err != nil {
		notes = append(notes, fmt.Sprintf("not all of root's SSH logins were tested: %v", err))
	}
	return notes
}

// addOwnComposeWarnings adds the findings about this user's own Compose plugin, which the daemon does not see.
func (a *app) addOwnComposeWarnings(c *client.Client, findings []httpapi.Finding) []httpapi.Finding {
	if !c.Local() {
		return findings
	}

	return setup.InsertWarnings(findings, setup.CheckOwnCompose("/", setup.FindCaller(a.Getenv))...)
}

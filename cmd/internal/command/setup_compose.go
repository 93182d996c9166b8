package command

import (
	"github.com/spf13/cobra"

	"github.com/docker/libnetwork/cmd/internal/setup"
	"github.com/docker/libnetwork/internal/cnm"
)

func (a *app) setupComposeCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "compose", Short: `Make "docker compose" go to dnet for the projects that dnet deploys`, Args: exactly(),
		Long: `Installs scripts that come before Docker's Compose plugin and docker-compose, so that a project's own scripts work on
all its hosts. They run "dnet compose" if it has deployed the project from that directory, and otherwise Docker's Compose.`,
	}

	var f setupFlags
	f.bind(a, cmd)

	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		plan, err := setup.Compose(f.Options, setup.DockerConfig(a.Getenv))
		if err != nil {
			return cnm.Wrap("set up Compose", err)
		}

		return cnm.Wrap("set up Compose", a.applySetupPlan(cmd.Context(), f, plan))
	}

	return cmd
}

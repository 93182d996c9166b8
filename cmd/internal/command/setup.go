package command

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"os/exec"
	"strings"

	"github.com/spf13/cobra"

	"github.com/docker/libnetwork/client"
	"github.com/docker/libnetwork/cmd/internal/settings"
	"github.com/docker/libnetwork/cmd/internal/setup"
	"github.com/docker/libnetwork/internal/cnm"
)

// setupFlags holds the flags that all setup commands share.
type setupFlags struct {
	setup.Options
	dryRun, restart bool
	// form is the value of --format, which only "setup docker" has.
	form formatter
}

func (f *setupFlags) bind(a *app, cmd *cobra.Command) {
	cmd.ValidArgsFunction = cobra.NoFileCompletions
	cmd.PreRunE = func(*cobra.Command, []string) error { return a.refuseSSH() }
	cmd.Flags().BoolVar(&f.Undo, "undo", false, "remove what setup added")
	cmd.Flags().BoolVar(&f.dryRun, "dry-run", false, "only show the changes")
	cmd.Flags().StringVar(&f.Root, "root", "/", "change the files below this `directory`")
}

func (f *setupFlags) bindRestart(cmd *cobra.Command, usage string) {
	cmd.Flags().BoolVar(&f.restart, "restart", false, usage)
	cmd.MarkFlagsMutuallyExclusive("restart", "dry-run")
	cmd.MarkFlagsMutuallyExclusive("restart", "root")
}

func (a *app) setupCommand() *cobra.Command {
	return group(&cobra.Command{
		Use: "setup", Short: "Configure this host for Docker, Compose, podman or containerd",
		Long: "Show and make the changes that a runtime needs. Your own settings are kept, and nothing restarts without --restart.",
	}, a.setupDockerCommand(), a.setupComposeCommand(), a.setupPodmanCommand(), a.setupContainerdCommand())
}

func (a *app) setupDockerCommand() *cobra.Command {
	var f setupFlags
	var dns string
	cmd := &cobra.Command{Use: "docker", Short: "Enable the Docker plugin, and before Docker 28 the DNS server for its containers", Args: exactly()}
	f.bind(a, cmd)
	f.bindRestart(cmd, "restart the daemon, and Docker with its containers, if their settings have changed")
	cmd.Flags().StringVar(&dns, "dns", "", "host `address` at which all containers use the daemon's DNS server (default: that of docker0 before Docker 28)")
	cmd.Flags().BoolVar(&f.NoDNS, "no-dns", false, "only remove that DNS server from Docker's settings")
	cmd.Flags().StringVar(&f.SocketGroup, "socket-group", "", "also set socketgroup, so that this `group` can use dnet without root")
	cmd.Flags().StringVar(&f.SetDockerAPI, "docker-api", "", "also set dockerapi to this `value`: true or workers")
	addFormat[setup.Report](a, cmd, &f.form, "table")
	cmd.MarkFlagsMutuallyExclusive("docker-api", "no-dns", "undo")
	cmd.MarkFlagsMutuallyExclusive("dns", "no-dns", "undo")
	cmd.MarkFlagsMutuallyExclusive("socket-group", "no-dns", "undo")

	cmd.RunE = func(cmd *cobra.Command, _ []string) (err error) {
		if cmd.Flags().Changed("docker-api") && f.SetDockerAPI != "true" && f.SetDockerAPI != "workers" {
			return invalid("docker-api", f.SetDockerAPI, "want true or workers")
		}
		if dns != "" {
			if f.DNS, err = netip.ParseAddr(dns); err != nil || !f.DNS.IsPrivate() {
				return invalid("dns", dns, "want a private address of this host that containers can reach")
			}
		}

		f.Config = cmp.Or(a.configFile, a.Getenv(settings.ConfigVariable), settings.DefaultConfigFile)
		f.DockerSocket = "/var/run/docker.sock"
		if path, isUnix := strings.CutPrefix(a.Getenv("DOCKER_HOST"), "unix://"); isUnix {
			f.DockerSocket = path
		}

		plan, err := setup.Docker(cmd.Context(), f.Options)
		if err != nil {
			return cnm.Wrap("set up Docker", err)
		}
		if err := a.applySetupPlan(cmd.Context(), f, plan); err != nil {
			return cnm.Wrap("set up Docker", err)
		}

		// The host's firewall must admit the containers' DNS queries. The daemon can check that only once it has
		// restarted with its DNS address. This is only advice, so errors are ignored.
		if plan.ServesDNS && f.restart && !f.dryRun {
			if c, err := a.client(cmd.Context()); err == nil {
				defer c.Close()
				a.adviseFirewall(cmd.Context(), c)
			}
		}
		return nil
	}
	return cmd
}

func (a *app) setupPodmanCommand() *cobra.Command {
	var f setupFlags
	cmd := &cobra.Command{Use: "podman", Short: "Enable podman's API socket, and start Quadlet units after the daemon", Args: exactly()}
	f.bind(a, cmd)
	f.bindRestart(cmd, "reload systemd and start podman.socket")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		plan, err := setup.Podman(f.Options)
		if err != nil {
			return cnm.Wrap("set up podman", err)
		}
		return cnm.Wrap("set up podman", a.applySetupPlan(cmd.Context(), f, plan))
	}
	return cmd
}

func (a *app) setupContainerdCommand() *cobra.Command {
	var f setupFlags
	cmd := &cobra.Command{Use: "containerd NETWORK...", Short: "Install the CNI plugins, and a configuration for each network"}
	f.bind(a, cmd)

	cmd.Args = func(cmd *cobra.Command, args []string) error {
		if f.Undo {
			return exactly()(cmd, args) // --undo takes no networks
		}
		return atLeast("NETWORK")(cmd, args)
	}

	cmd.RunE = a.asking(func(ctx context.Context, c *client.Client, names []string) error {
		address := cmp.Or(a.daemonAddress(), client.DefaultAddress)
		socket, local := strings.CutPrefix(address, "unix://")
		if !local && !f.Undo { // --undo writes no configuration, and so needs no socket
			return invalid("host", address, "the CNI plugin needs a unix:// address")
		}

		var networks []setup.Network
		for _, name := range names {
			n, err := c.Network(ctx, name)
			if err != nil {
				return err
			}
			networks = append(networks, setup.Network{Name: n.Name, Driver: n.Type, Socket: socket})
		}

		plan, err := setup.Containerd(f.Options, networks)
		if err != nil {
			return cnm.Wrap("set up containerd", err)
		}
		return cnm.Wrap("set up containerd", a.applySetupPlan(ctx, f, plan))
	})
	return cmd
}

// applySetupPlan prints a setup plan, and applies it unless this is a dry run. With --restart it then runs the commands
// that activate the changes; otherwise it only prints them.
func (a *app) applySetupPlan(ctx context.Context, f setupFlags, plan *setup.Plan) error {
	if f.form.text == "" || f.form.text == "table" { // empty for the commands without --format
		for _, change := range plan.Changes {
			a.printf("%s", change)
		}
	} else if err := f.form.print(plan.Report()); err != nil {
		return err
	}
	for _, note := range plan.Notes {
		a.notef("note: %s\n", note)
	}
	if len(plan.Changes) == 0 {
		a.notef("nothing to change\n")
	}

	if !f.dryRun {
		if err := plan.Apply(); err != nil {
			return err
		}
	}

	needsActivation := len(plan.Changes) > 0 || (f.dryRun && plan.ActivatesEarlierChanges)
	for _, words := range plan.Activate {
		line := strings.Join(words, " ")
		if f.restart {
			a.notef("running: %s\n", line)
			if out, err := exec.CommandContext(ctx, words[0], words[1:]...).CombinedOutput(); err != nil {
				return fmt.Errorf("%s: %w: %s", line, err, strings.TrimSpace(string(out)))
			}
		} else if needsActivation {
			a.notef("to take effect: %s\n", line)
		}
	}
	return nil
}

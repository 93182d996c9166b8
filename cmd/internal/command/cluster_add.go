package command

import (
	"context"
	"errors"
	"runtime"
	"time"

	"github.com/spf13/cobra"

	"github.com/docker/libnetwork/client"
	"github.com/docker/libnetwork/cmd/internal/addhosts"
	"github.com/docker/libnetwork/internal/cnm"
)

func (a *app) clusterAddCommand() *cobra.Command {
	// Patience allows for a retry: WireGuard handshakes fail if both sides start at once, and are repeated
	// after 5 s.
	o := addhosts.Options{Version: a.Version, Patience: 45 * time.Second, Printf: a.printf, Notef: a.notef}
	var yes bool
	cmd := &cobra.Command{
		Use: "add [[USER@]HOST[:PORT]...]", Short: "Install dnet on hosts over SSH, and join them",
		Long: `Install dnet on other hosts over SSH, join them to this host's cluster, and set up Docker on them
and here. If this host is in no cluster, create one. Each host needs Docker, a known host key, and
a login as root or with passwordless sudo.

With --host ssh://HOST, that host takes the place of this one, and nothing changes on this machine.
The hosts then need no SSH keys for each other. Without further hosts, the command creates a cluster
of that one server, and opens no cluster port.

The command checks all hosts first, and shows its plan. It asks before it opens the cluster ports
in a firewall, adds a user to groups, or restarts Docker. It ends by testing the tunnels.
After an interruption, run it again. It does not install Docker; "dnet cluster upgrade" upgrades dnet.

If this host or a named one was reinstalled, the command offers to replace its old entry in the
cluster, and to recover the cluster first if that host's loss has cost quorum.`,
		Example: "  dnet --host ssh://root@host1 cluster add --package bin\n" +
			"  dnet --host ssh://root@host1 cluster add --package bin root@host2 deploy@host3\n  dnet cluster add --package bin --address eth1 host4",
		Args: atLeast(), ValidArgsFunction: cobra.NoFileCompletions,
	}

	flags := cmd.Flags()
	flags.StringVar(&o.Package, "package", "", "`path` of a deb, an rpm or a tarball, or a directory of them, for hosts without dnet")
	flags.StringArrayVar(&o.Addresses, "address", nil, "IP `address` or interface at which the others reach this host, or HOST=ADDRESS for another; repeatable")
	flags.BoolVar(&o.DockerAPI, "docker-api", false, "turn on the read-only Docker API on all hosts of the cluster")
	flags.BoolVar(&o.DryRun, "dry-run", false, "check the hosts, and only show the plan")
	flags.BoolVarP(&yes, "yes", "y", false, "answer yes to the question")

	o.Confirm = func() error {
		switch {
		case yes:
			return nil
		case !a.interactive():
			return cnm.E("", cnm.Invalid, errors.New("the plan needs your consent; to agree without a terminal, add --yes"))
		case !a.confirm("Make these changes?"):
			a.notef("nothing was changed\n")
			return exitCode(1)
		}
		return nil
	}

	cmd.RunE = func(cmd *cobra.Command, hosts []string) error {
		if !a.usesSSH() && len(hosts) == 0 { // or a forgotten --host would turn a laptop into a cluster
			return advise(count(hosts, -1, []string{"HOST"}), "for a single server, run: dnet --host ssh://HOST cluster add")
		}
		if !a.usesSSH() && runtime.GOOS != "linux" {
			return cnm.E("", cnm.Invalid, errors.New("only Linux hosts can join a cluster; name the first host with --host ssh://HOST"))
		}

		o.Hosts = hosts
		return a.runOnHosts(cmd.Context(), o, addhosts.Run)
	}
	return cmd
}

// runOnHosts calls a function of package addhosts, with SSH and with the login of --host.
func (a *app) runOnHosts(ctx context.Context, o addhosts.Options, run func(context.Context, addhosts.Options) error) error {
	via, err := a.parseSSHHost()
	if err != nil {
		return err
	}
	if address := a.daemonAddress(); !a.usesSSH() && address != "" && address != client.DefaultAddress {
		return invalid("host", address, "this command needs a login; use ssh://HOST, or run it there, without --host and $DNET_HOST")
	}

	shell, err := addhosts.NewSSH()
	if err != nil {
		return err
	}
	defer shell.Close()

	o.Via = via
	o.Shell = shell
	return run(ctx, o)
}

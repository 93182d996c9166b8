package command

import (
	"errors"
	"time"

	"github.com/spf13/cobra"

	"github.com/docker/libnetwork/cmd/internal/addhosts"
	"github.com/docker/libnetwork/internal/cnm"
)

func (a *app) clusterUpgradeCommand() *cobra.Command {
	o := addhosts.Options{Version: a.Version, Printf: a.printf, Notef: a.notef}
	var yes bool
	cmd := &cobra.Command{
		Use: "upgrade --package PATH [[USER@]HOST[:PORT]...]", Short: "Upgrade dnet on hosts over SSH, one at a time",
		Long: `Install a newer package of dnet on the named hosts, and on that of --host ssh://HOST. Each host
needs a known host key, and a login as root or with passwordless sudo. Containers keep running.

The command checks all hosts first, shows its plan, and on a terminal asks before it begins. After
each host it waits until the new daemon runs, all etcd members are available, the tunnels answer,
and "dnet doctor" reports no error. It stops at the first failure. Run it again to go on.`,
		Example: "  dnet cluster upgrade --package bin root@host1 root@host2 deploy@host3\n  dnet --host ssh://root@host1 cluster upgrade --package bin",
		Args:    atLeast(), ValidArgsFunction: cobra.NoFileCompletions,
	}

	flags := cmd.Flags()
	flags.StringVar(&o.Package, "package", "", "`path` of a deb, an rpm or a tarball, or a directory, whose newest release is used")
	flags.DurationVar(&o.Patience, "timeout", 2*time.Minute, "fail if a host is not healthy after this `duration`")
	flags.BoolVar(&o.DryRun, "dry-run", false, "check the hosts, and only show the plan")
	flags.BoolVarP(&yes, "yes", "y", false, "answer yes to the question")

	o.Confirm = func() error {
		if yes || a.confirm("Upgrade these hosts?") {
			return nil
		}
		a.notef("nothing was changed\n")
		return exitCode(1)
	}

	cmd.RunE = func(cmd *cobra.Command, hosts []string) error {
		switch {
		case o.Package == "":
			return cnm.E("", cnm.Invalid, errors.New("missing flag: --package PATH"))
		case len(hosts) == 0 && !a.usesSSH():
			return count(hosts, -1, []string{"HOST"})
		case o.Patience <= 0:
			return invalid("timeout", o.Patience.String(), "must be positive")
		}

		o.Hosts = hosts
		return a.runOnHosts(cmd.Context(), o, addhosts.Upgrade)
	}
	return cmd
}

package command

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/docker/libnetwork/client"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
)

// removeLostHost has --force because all hosts count as recently seen after a recovery or a restore.
const removeLostHost = "If a host is lost for good, remove it:\n  dnet cluster rm --force HOST"

func (a *app) clusterBackupCommand() *cobra.Command {
	return &cobra.Command{
		Use: "backup FILE", Short: "Back up the cluster state and CA key to a file",
		Long: `Back up the cluster state and CA key to a file. The key grants access to the cluster: keep the
file secret.`,
		Example: "  dnet cluster backup cluster.json",
		Args:    exactly("FILE"),
		RunE: a.asking(func(ctx context.Context, c *client.Client, args []string) error {
			return writeWhole(args[0], func(to io.Writer) error { return c.BackupCluster(ctx, to) })
		}),
	}
}

func (a *app) clusterRestoreCommand() *cobra.Command {
	var address string
	var force, dryRun bool
	cmd := &cobra.Command{
		Use: "restore FILE", Short: "Restore the cluster on this host from a backup",
		Long: `Restore the cluster from a backup after all etcd members are lost, or to undo a mistake. It first
prints the backup's cluster, date, hosts and networks. With --dry-run it prints only that, which also
tests the backup. Services that were created automatically for their containers are not counted.

Hosts that last knew an etcd member or learner at this host's address reconnect automatically. Others
must run the printed join command. A host of the cluster can restore without leaving it, and
keeps its containers connected. If an etcd member survives, or the other host of two, use
"dnet cluster recover" on that host instead.

It refuses while other etcd members have quorum. Changes since the backup are rolled back. A former
member that returns keeps them in cluster-copies/. FILE may also be one of these copies.`,
		Example: "  dnet cluster restore --dry-run cluster.json\n  dnet cluster restore cluster.json",
		Args:    exactly("FILE"),
	}

	bindAddress(cmd, &address, "from the default route")
	cmd.Flags().BoolVar(&force, "force", false, "set this host's etcd data aside, and roll back policies too")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "check and describe the backup without restoring it")

	cmd.RunE = a.asking(func(ctx context.Context, c *client.Client, args []string) error {
		ownIP, ownName, err := parseOwnAddress(address)
		if err != nil {
			return err
		}
		if a.usesSSH() && !filepath.IsAbs(args[0]) {
			return invalid("file", args[0], "the daemon reads it on its own host; copy it there with scp, and give its absolute path")
		}
		path, err := filepath.Abs(args[0]) // the daemon opens the file, and its working directory differs from ours
		if err != nil {
			return cnm.E("find "+args[0], cnm.Invalid, err)
		}

		if dryRun {
			backup, err := c.InspectClusterBackup(ctx, path)
			if err != nil {
				return adviseBackupPath(err)
			}
			showBackup(a.printf, backup)
			return nil
		}

		// Go on after an error: the restore reports a bad file itself.
		if backup, err := c.InspectClusterBackup(ctx, path); err == nil {
			showBackup(a.notef, backup)
			a.notef("\n")
		}

		invitation, err := c.CreateCluster(ctx, httpapi.ClusterCreate{Address: ownIP, AddressName: ownName, Backup: path, Force: force})
		if err != nil {
			return adviseBackupPath(err)
		}

		a.notef("Restored the backup; this host is the cluster's only etcd member. Later changes are rolled back.\n")
		a.notef("A former member that returns keeps them in cluster-copies/, and \"dnet doctor\" on that host lists them.\n")
		if !force {
			a.notef(policiesStay)
		}
		a.noteLines(removeLostHost)
		a.notef("A host that knew an etcd member at this address reconnects by itself, and needs no join command.\n\n")
		a.invite(invitation)
		return nil
	})
	return cmd
}

const policiesStay = "Hosts that have later changes to policies keep them in effect.\n"

func adviseBackupPath(err error) error {
	if errors.Is(err, cnm.NotFound) {
		return advise(err, "give the path of a file that dnet cluster backup wrote, on the daemon's host")
	}
	return err
}

func showBackup(printf func(string, ...any), b httpapi.ClusterBackup) {
	whose := "this host is in no cluster"
	if b.HostCluster == b.Cluster {
		whose = "this host's cluster"
	} else if b.HostCluster != "" {
		whose = "NOT this host's cluster, which is " + b.HostCluster
	}
	taken := "unknown, because a release before 0.7.0 wrote the file"
	if !b.Taken.IsZero() {
		taken = dated(b.Taken)
	}
	printf("Cluster:  %s (%s)\nDate:     %s\nHosts:    %d\n", b.Cluster, whose, taken, len(b.Hosts))
	for _, h := range b.Hosts {
		printf("  %s at %s\n", h.Name, h.Address)
	}
	printf("Networks: %d\n", len(b.Networks))
	for _, n := range b.Networks {
		printf("  %s (services: %d, policies: %d)\n", n.Name, n.Services, n.Policies)
	}
}

func (a *app) clusterRecoverCommand() *cobra.Command {
	return &cobra.Command{
		Use: "recover", Short: "Rebuild a cluster without quorum from this host's data",
		Long: `Make this host the only etcd member of a cluster that has lost quorum. Containers stay connected.
Run it on one host only, and only if the other members are down.

An etcd member recovers from its own data, and the other hosts reconnect automatically. In a cluster
with one member, such as a cluster of two hosts, another administrator host recovers from the standby
backup that it keeps. It refuses while the member's host still answers.

Changes that this host never received are rolled back. A former member that returns keeps them in
cluster-copies/, and "dnet doctor" on that host lists them.

If this host's address has changed, the cluster moves to the new address. The other hosts must then
run the join command that "dnet cluster token" prints.`,
		Args: exactly(), ValidArgsFunction: cobra.NoFileCompletions,
		RunE: a.asking(func(ctx context.Context, c *client.Client, _ []string) error {
			recovered, err := c.RecoverCluster(ctx)
			if err != nil {
				return err
			}
			a.printf("recovered the cluster; this host is its only etcd member\n")
			if !recovered.Written.IsZero() { // when the recovered data last changed, if known
				a.notef("Its data is from %s. Later changes are rolled back.\n", dated(recovered.Written))
				a.notef(policiesStay)
			}
			for _, address := range recovered.Dropped { // the former etcd members, which remain hosts of the cluster
				a.notef("The host at %s rejoins when it returns, and \"dnet doctor\" on that host then lists the changes that were rolled back.\n", address)
			}
			if len(recovered.Dropped) > 0 {
				a.noteLines(removeLostHost)
			}
			a.noteLines(recovered.Warning)
			return nil
		}),
	}
}

// dated formats a time in the past, together with how long ago it was.
func dated(at time.Time) string {
	return fmt.Sprintf("%s, %s ago", at.Local().Format(time.DateTime), max(0, time.Since(at)).Round(time.Second))
}

// noteLines prints a message of the daemon that may have several lines.
func (a *app) noteLines(text string) {
	for line := range strings.Lines(text) {
		a.notef("%s\n", strings.TrimSuffix(line, "\n"))
	}
}

package command

import (
	"context"
	"io"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/docker/libnetwork/client"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
)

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
	cmd := &cobra.Command{
		Use: "restore FILE", Short: "Restore the cluster on this host from a backup",
		Long: `Restore the cluster from a backup after all etcd members are lost. If this host has the address of a
former member, the other hosts reconnect automatically. Otherwise they must leave with --force
and join again.`,
		Example: "  dnet cluster restore cluster.json",
		Args:    exactly("FILE"),
	}
	bindAddress(cmd, &address, "from the default route")
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Client, args []string) error {
		own, err := parseOwnAddress(address)
		if err != nil {
			return err
		}
		path, err := filepath.Abs(args[0]) // the daemon reads it
		if err != nil {
			return cnm.E("find "+args[0], cnm.Invalid, err)
		}
		invitation, err := c.CreateCluster(ctx, httpapi.ClusterCreate{Address: own, Backup: path})
		if err != nil {
			return err
		}
		a.invite(invitation)
		return nil
	})
	return cmd
}

package command

import (
	"context"
	"fmt"
	"io"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/docker/libnetwork/client"
	"github.com/docker/libnetwork/httpapi"
)

// bindAddress adds the flag for the address at which other hosts reach this one.
func bindAddress(cmd *cobra.Command, to *string, otherwise string) {
	cmd.Flags().StringVar(to, "address", "", "`address` advertised to other hosts: an IP address, interface or DNS name (default "+otherwise+")")
}

// parseOwnAddress parses the value of --address as an IP address or a name, which the daemon resolves.
func parseOwnAddress(text string) (address netip.Addr, name string, err error) {
	if address, err := netip.ParseAddr(text); err == nil || text == "" {
		return address, "", nil
	}
	if strings.ContainsAny(text, ":/ ") || strings.Trim(text, "0123456789.") == "" {
		return address, "", invalid("address", text, "want an IP address, an interface or a DNS name, without a port")
	}
	return address, text, nil
}

// invite prints the "dnet cluster join" command that other hosts must run. Only the command goes to stdout, so that
// scripts can capture it.
func (a *app) invite(i httpapi.ClusterInvitation) {
	a.notef("On each other host, until %s:\n\n", i.Expires.Local().Format("Jan 2 15:04"))
	a.printf("dnet cluster join %s %s\n", i.Host, i.Token)
	if i.Warning != "" {
		a.warn([]string{i.Warning})
	}
}

func (a *app) clusterInitCommand() *cobra.Command {
	var address string
	cmd := &cobra.Command{
		Use: "init", Short: "Create a cluster and print the join command",
		Long: `Create a cluster with this host as its first etcd member, and print the join command. Open TCP
ports 2386-2388 and UDP ports 4786-4787. To relay for hosts behind NAT, also open TCP and UDP port
2389. If this host's public address is on none of its interfaces, give it with --address.`,
		Example: "  dnet cluster init\n  dnet cluster init --address 192.0.2.1",
		Args:    exactly(), ValidArgsFunction: cobra.NoFileCompletions,
	}
	bindAddress(cmd, &address, "from the default route")
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Client, _ []string) error {
		own, name, err := parseOwnAddress(address)
		if err != nil {
			return err
		}
		invitation, err := c.CreateCluster(ctx, httpapi.ClusterCreate{Address: own, AddressName: name})
		if err != nil {
			return err
		}
		a.notef("Cluster created. ")
		a.invite(invitation)
		a.notef("\nOpen TCP ports 2386-2388 and UDP ports 4786-4787 to the hosts that will join; a single host needs no open port.\n" +
			"To relay for hosts behind NAT, also open port 2389, TCP and UDP.\n")
		a.notef("\nThen create a cluster network:\n\n    dnet network create --driver overlay app\n")
		a.adviseFirewall(ctx, c)
		return nil
	})
	return cmd
}

// maxToken bounds the bytes read for a join token.
const maxToken = 4096

func (a *app) clusterJoinCommand() *cobra.Command {
	var address string
	cmd := &cobra.Command{
		Use: "join HOST[:PORT] TOKEN", Short: "Join this host to a cluster",
		Long: `Join this host to a cluster. "dnet cluster init" and "dnet cluster token" print the full command.
A host behind NAT joins the same way, and needs no open port. The command ends by testing the data
path to the other hosts. A host that cannot reach its cluster, or has lost its credentials, can join
it again without leaving, and keeps its containers. A worker then stays a worker. If TOKEN is "-",
it is read from the standard input, which keeps it out of the process list and sudo's log.`,
		Example: "  dnet cluster join 192.0.2.1:2386 dnet-1-...",
		Args:    exactly("HOST[:PORT]", "TOKEN"), ValidArgsFunction: cobra.NoFileCompletions,
	}
	bindAddress(cmd, &address, "from the route to HOST")

	cmd.RunE = a.asking(func(ctx context.Context, c *client.Client, args []string) error {
		ownIP, ownName, err := parseOwnAddress(address)
		if err != nil {
			return err
		}
		token := args[1]
		if token == "-" {
			if _, err := fmt.Fscan(io.LimitReader(a.Stdin, maxToken), &token); err != nil {
				return invalid("token", "-", "the standard input has none")
			}
		}

		joined, err := c.JoinCluster(ctx, httpapi.ClusterJoin{Host: args[0], Token: token, Address: ownIP, AddressName: ownName})
		if err != nil {
			a.adviseFirewall(ctx, c) // this host's firewall may be the cause
			return err
		}

		a.printf("joined the cluster of host %q as %s\n", joined.Name, joined.Address)
		if joined.NAT {
			a.notef("This host is behind NAT: it takes part in encrypted networks only, and runs no etcd member.\n")
		}
		if joined.Warning != "" {
			a.warn([]string{joined.Warning})
		}
		a.notef("\nList the hosts, and create a cluster network:\n\n    dnet cluster ls\n    dnet network create --driver overlay app\n")
		a.adviseFirewall(ctx, c)
		return nil
	})
	return cmd
}

func (a *app) clusterTokenCommand() *cobra.Command {
	var life time.Duration
	var revoke bool
	var role string
	cmd := &cobra.Command{
		Use: "token", Short: "Create a join token and print the join command",
		Long: `Create a join token and print the join command. Run it on an etcd member. Earlier tokens stay valid
until they expire. A worker runs containers, but cannot change networks, policies, services or
other hosts, and never becomes an etcd member.`,
		Example: "  dnet cluster token --ttl 10m\n  dnet cluster token --role worker\n  dnet cluster token --revoke",
		Args:    exactly(), ValidArgsFunction: cobra.NoFileCompletions,
	}
	cmd.Flags().DurationVar(&life, "ttl", time.Hour, "lifetime of the token, such as 10m or 24h")
	cmd.Flags().StringVar(&role, "role", httpapi.RoleAdministrator, "`role` of the joining hosts: administrator or worker")
	cmd.Flags().BoolVar(&revoke, "revoke", false, "revoke the join tokens issued by this host; joined hosts are not affected")
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Client, _ []string) error {
		if revoke && cmd.Flags().Changed("role") {
			return invalid("role", role, "--revoke revokes the tokens of all roles; omit --role")
		}
		if revoke {
			return c.RevokeTokens(ctx)
		}
		if life < time.Second {
			return invalid("time", life.String(), "want a second or more")
		}
		invite := c.InviteHosts
		if role == httpapi.RoleWorker {
			invite = c.InviteWorkers
		} else if role != httpapi.RoleAdministrator {
			return invalid("role", role, "want administrator or worker")
		}
		invitation, err := invite(ctx, life)
		if err != nil {
			return err
		}
		a.invite(invitation)
		return nil
	})
	return cmd
}

func (a *app) clusterLeaveCommand() *cobra.Command {
	var force, disconnect bool
	cmd := &cobra.Command{
		Use: "leave", Short: "Remove this host from its cluster",
		Long: `Remove this host from its cluster and release its names and addresses. Another host takes over its
services. Local networks are not affected. On the only etcd member, the command prints the steps with
which another host takes over the cluster. If this host has etcd data that may be the newest, it
keeps a copy, and says where.`,
		Args: exactly(), ValidArgsFunction: cobra.NoFileCompletions,
		RunE: a.asking(func(ctx context.Context, c *client.Client, _ []string) error {
			before := hostsForNote(ctx, c) // after leaving, this host can no longer list them
			left, err := leaveCluster(ctx, c, force, disconnect)
			if err != nil {
				return err
			}

			remaining := slices.DeleteFunc(slices.Clone(before), func(h httpapi.Host) bool { return h.Self })
			a.warnIfOneMemberRemains(before, remaining)
			if left.Ended {
				a.notef("This host was the last etcd member: the cluster no longer exists.\n")
			}
			a.noteLines(left.Warning)
			return nil
		}),
	}
	cmd.Flags().BoolVarP(&force, "force", "f", false, "leave even if that disconnects containers or other hosts depend on this one")
	cmd.Flags().BoolVar(&disconnect, "disconnect", false, "disconnect this host's containers, but refuse if other hosts depend on this one")
	return cmd
}

func leaveCluster(ctx context.Context, c *client.Client, force, disconnect bool) (httpapi.ClusterLeft, error) {
	if disconnect && !force {
		return c.DisconnectAndLeaveCluster(ctx)
	}
	return c.LeaveCluster(ctx, force)
}

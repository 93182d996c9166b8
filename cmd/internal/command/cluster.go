package command

import (
	"cmp"
	"context"
	"errors"
	"net/netip"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/docker/libnetwork/client"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
)

func (a *app) clusterCommand() *cobra.Command {
	return group(&cobra.Command{
		Use: "cluster", Short: "Create, join and manage a cluster of hosts",
		Long: `The hosts of a cluster share networks, services and policies. "add" sets up other hosts over SSH.
Without SSH, run "init" on the first host, and the join command that it prints on each other host.`,
		Example: `  host1$ dnet cluster add --package bin host2 host3

  host1$ dnet cluster init
  host2$ dnet cluster join 192.0.2.1:2386 dnet-1-...
  host1$ dnet network create --driver overlay app`,
	}, a.clusterAddCommand(), a.clusterUpgradeCommand(), a.clusterInitCommand(), a.clusterJoinCommand(), a.clusterTokenCommand(), a.clusterListCommand(), a.clusterTopCommand(), a.clusterLeaveCommand(), a.clusterRemoveCommand(),
		a.clusterWaitCommand(), a.clusterRotateCommand(), a.clusterBackupCommand(), a.clusterRestoreCommand(), a.clusterRecoverCommand())
}

func hostAddress(h httpapi.Host) string {
	if h.NAT {
		return "(NAT)"
	}
	if !h.Address.IsValid() {
		return ""
	}
	return h.Address.String()
}

func hostPath(h httpapi.Host) string {
	if h.Relay != "" {
		return h.Path + " by " + h.Relay
	}
	return h.Path
}

func hostMTU(h httpapi.Host) string {
	if h.MTU == 0 {
		return ""
	}
	return strconv.Itoa(cmp.Or(h.PathMTU, h.MTU))
}

func hostView() view[httpapi.Host] {
	return view[httpapi.Host]{
		id: func(h httpapi.Host) string { return h.ID },
		columns: []column[httpapi.Host]{
			{"HOST ID", func(h httpapi.Host, whole bool) string { return cut(h.ID, whole) }},
			{"NAME", func(h httpapi.Host, _ bool) string { return h.Name }},
			{"ADDRESS", func(h httpapi.Host, _ bool) string { return hostAddress(h) }},
			{"ENDPOINTS", func(h httpapi.Host, _ bool) string { return strconv.Itoa(h.Endpoints) }},
			{"STORE", func(h httpapi.Host, _ bool) string {
				if h.Store {
					return "yes"
				}
				return ""
			}},
			{"SEEN", func(h httpapi.Host, _ bool) string {
				switch {
				case h.Self:
					return "this host"
				case h.Seen.IsZero():
					return "never"
				}
				return max(time.Since(h.Seen), 0).Round(time.Second).String() + " ago"
			}},
			{"STATUS", func(h httpapi.Host, _ bool) string { return h.Status }},
			{"FORMAT", func(h httpapi.Host, _ bool) string {
				if h.Format == 0 {
					return ""
				}
				return strconv.Itoa(h.Format)
			}},
			{"PATH", func(h httpapi.Host, _ bool) string { return hostPath(h) }},
			{"MTU", func(h httpapi.Host, _ bool) string { return hostMTU(h) }},
			{"FLOATING", func(h httpapi.Host, _ bool) string { return joined(*cmp.Or(h.Floating, new([]netip.Addr))) }},
			{"DAEMON", func(h httpapi.Host, _ bool) string { return h.Daemon }},
			{"ETCD", func(h httpapi.Host, _ bool) string { return h.Etcd }},
			{"RELEASE", func(h httpapi.Host, _ bool) string { return h.Release }},
			{"LOGIN", func(h httpapi.Host, _ bool) string { return h.Login }},
		},
		filters: map[string]func(httpapi.Host, string) bool{
			"name": func(h httpapi.Host, v string) bool { return h.Name == v },
			"id":   func(h httpapi.Host, v string) bool { return isPrefix(h.ID, v) },
		},
	}
}

func (a *app) clusterListCommand() *cobra.Command {
	var flags listFlags
	v := hostView()
	cmd := &cobra.Command{
		Use: "ls", Aliases: []string{"list", "status"}, Short: "List the hosts of the cluster",
		Long: `List the hosts of the cluster. Without quorum, this is the host's last view.

SEEN is when a host's daemon was last heard, STATUS whether the host answers probes through its
tunnels, and FORMAT the highest version of shared records that it reads. PATH says whether
encrypted traffic from this host goes there directly or through a relay. DAEMON is "running" or
"silent" by its heartbeats: if a host is down and its daemon is running, its tunnel is blocked.
RELEASE is the release of its daemon, and LOGIN the SSH login by which "dnet cluster add" reached it.

In a cluster created by "dnet cluster init", STORE shows which hosts are etcd members, and ETCD
whether each member is "running" or "stopped".`,
		Example: "  dnet cluster ls",
		Args:    exactly(), ValidArgsFunction: cobra.NoFileCompletions,
	}
	bindList(a, cmd, v, &flags)
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Client, _ []string) error {
		if err := v.check(&flags); err != nil {
			return err
		}
		hosts, err := c.Hosts(ctx)
		if err != nil {
			return outsideCluster(err)
		}
		if slices.ContainsFunc(hosts, func(h httpapi.Host) bool { return h.Status == httpapi.HostNoQuorum }) {
			a.warn([]string{"the cluster store is unreachable or has no quorum; this is the last view of this host"})
		}
		if haveDistinctNames(hosts) {
			v.hidden = []string{"HOST ID"}
		}
		if !slices.ContainsFunc(hosts, func(h httpapi.Host) bool { return h.Login != "" && h.Login != h.Name }) {
			v.hidden = append(v.hidden, "LOGIN")
		}
		return v.show(a, &flags, hosts)
	})
	return cmd
}

// haveDistinctNames reports whether commands such as "dnet cluster rm" can refer to each host by its name.
func haveDistinctNames(hosts []httpapi.Host) bool {
	names := make(map[string]bool)
	for _, h := range hosts {
		names[h.Name] = true
	}
	return len(names) == len(hosts) && !names[""]
}

func (a *app) clusterWaitCommand() *cobra.Command {
	var timeout time.Duration
	cmd := &cobra.Command{
		Use: "wait", Short: "Wait until all hosts have applied the cluster's state",
		Long: `Wait until every live host has applied all changes made so far, and has no background work left.
After the timeout, fail with the hosts that are not done, and why. Hosts that are down are skipped
with a warning. Outside a cluster, wait for this host.`,
		Example: "  dnet service create --publish 8080:80 web.app && dnet cluster wait",
		Args:    exactly(), ValidArgsFunction: cobra.NoFileCompletions,
		RunE: a.asking(func(ctx context.Context, c *client.Client, _ []string) error {
			if timeout <= 0 {
				return invalid("timeout", timeout.String(), "must be positive")
			}
			waited, err := c.WaitCluster(ctx, timeout)
			for _, name := range waited.Down {
				a.notef("warning: host %s is down, and was not waited for\n", name)
			}
			return err
		}),
	}
	cmd.Flags().DurationVar(&timeout, "timeout", 30*time.Second, "fail after this `duration`; 24h at most")
	return cmd
}

// rotationPause is the polling interval while waiting for a key rotation.
const rotationPause = 300 * time.Millisecond

// quietTime is how long a host may go without a heartbeat before dnet stops waiting for it to finish a key rotation.
// For comparison, the oldest dnet release sends a heartbeat every 30 seconds.
const quietTime = 90 * time.Second

func (a *app) clusterRotateCommand() *cobra.Command {
	return &cobra.Command{
		Use: "rotate", Short: "Rotate the WireGuard keys of all hosts",
		Long: `Rotate the WireGuard keys of all hosts and wait until the old keys are retired. Traffic is not
interrupted, and the rotation continues if this command exits. Each host also rotates its own key
every 30 days; see "rotatekeys" in the configuration file.`,
		Example: "  dnet cluster rotate",
		Args:    exactly(), ValidArgsFunction: cobra.NoFileCompletions,
		RunE: a.asking(func(ctx context.Context, c *client.Client, _ []string) error {
			begun, err := c.RotateKeys(ctx)
			if err != nil {
				return err
			}
			return a.followRotation(ctx, c, begun.Number)
		}),
	}
}

// followRotation waits until all running hosts have completed the key rotation with the given sequence number. Whenever
// a host's state changes, it prints that the host has its new key, is down, or is waiting for something.
func (a *app) followRotation(ctx context.Context, c *client.Client, number int) error {
	said := make(map[string]string)
	for {
		hosts, err := c.Hosts(ctx)
		if err != nil {
			return err
		}
		left := 0
		for _, h := range hosts {
			state := "is waiting for " + h.Waits
			switch {
			case h.Keys == 0:
				continue
			case h.Rotation >= number && h.Keys == 1:
				state = "has a new key, and the old one is retired"
			case time.Since(h.Seen) > quietTime && !h.Self:
				state = "is down; it gets a new key when its daemon is back"
			default:
				left++
				if h.Waits == "" {
					continue
				}
			}
			if said[h.ID] != state {
				said[h.ID] = state
				a.printf("host %s %s\n", cmp.Or(h.Name, cut(h.ID, false)), state)
			}
		}
		if left == 0 {
			return nil
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(rotationPause):
		}
	}
}

// outsideCluster adds advice on creating or joining a cluster if err is an Unsupported error, which here means that the
// host is not in a cluster. Other errors are returned unchanged.
func outsideCluster(err error) error {
	if errors.Is(err, cnm.Unsupported) {
		return advise(err, "create a cluster with \"dnet cluster init\", or join one")
	}
	return err
}

func (a *app) clusterRemoveCommand() *cobra.Command {
	var force bool
	cmd := &cobra.Command{
		Use: "rm HOST...", Aliases: []string{"remove"}, Short: "Remove hosts from the cluster",
		Long: `Revoke the access of lost or untrusted hosts, and release their names and addresses. HOST is a name,
an ID, or the login by which "dnet cluster add" reached the host.`,
		Example: "  dnet cluster rm rack7",
		Args:    atLeast("HOST"), ValidArgsFunction: cobra.NoFileCompletions,
		RunE: a.asking(func(ctx context.Context, c *client.Client, args []string) error {
			if err := checkNames("host", args); err != nil {
				return err
			}
			before := hostsForNote(ctx, c)
			err := a.eachOf(args, func(name string) error { return c.RemoveHost(ctx, name, force) })
			if countMembers(before) > 1 {
				a.warnIfOneMemberRemains(before, hostsForNote(ctx, c))
			}
			return err
		}),
	}
	cmd.Flags().BoolVarP(&force, "force", "f", false, "remove a host even if it sent a heartbeat recently")
	return cmd
}

// noteTime is the timeout for requests that are needed only to print a note. It keeps them from delaying a command when
// there is no quorum.
const noteTime = 5 * time.Second

// hostsForNote returns the cluster's hosts, or nil if the daemon does not list them in time.
func hostsForNote(ctx context.Context, c *client.Client) []httpapi.Host {
	ctx, cancel := context.WithTimeout(ctx, noteTime)
	defer cancel()
	hosts, _ := c.Hosts(ctx) // the command itself reports the fault
	return hosts
}

func countMembers(hosts []httpapi.Host) (count int) {
	for _, h := range hosts {
		if h.Store {
			count++
		}
	}
	return count
}

// warnIfOneMemberRemains warns if the cluster had three etcd members before a command, and too few hosts remain for
// that.
func (a *app) warnIfOneMemberRemains(before, after []httpapi.Host) {
	eligible := slices.DeleteFunc(slices.Clone(after), func(h httpapi.Host) bool { return h.Worker || h.NAT })
	if countMembers(before) < 2 || len(eligible) == 0 || len(eligible) > 2 || len(after) == len(before) {
		return
	}
	a.warn([]string{"fewer than three administrator hosts are left, so the cluster keeps only one etcd member"})
	if len(eligible) == 1 {
		a.notef("If that host is lost, you need a backup. On that host, run:\n  dnet cluster backup FILE\n")
		return
	}
	a.notef("\"dnet cluster ls\" shows its host. If that host is lost, run on the other administrator host:\n  dnet cluster recover\n")
}

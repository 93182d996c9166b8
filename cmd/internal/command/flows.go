package command

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"net"
	"os"
	"os/signal"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/docker/libnetwork/client"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
)

func (a *app) flowsCommand() *cobra.Command {
	var filter client.FlowFilter
	var form formatter
	var follow bool
	cmd := &cobra.Command{
		Use: "flows", Short: "Show connections and drops, with the policy that decided",
		Long: `Show what the hosts have seen, one line for each source, destination and port. What policies drop or audit is always
recorded. Allowed connections are recorded during --follow, and after "dnet flows record". Other hosts report only
containers that are in a cluster network.`,
		Example: `  dnet flows --follow --container builder
  dnet flows --verdict dropped --since 10m --format json`,
		Args: exactly(), ValidArgsFunction: cobra.NoFileCompletions,
	}
	flags := cmd.Flags()
	selectFlows(flags, &filter)
	flags.BoolVarP(&follow, "follow", "f", false, "record connections and print them until interrupted; JSON output has one flow per line")
	flags.StringVar(&filter.Network, "network", "", "show only flows in this `network`")
	flags.StringVar(&filter.Verdict, "verdict", "", "show only flows with this `verdict`: allowed, dropped or audited")
	flags.StringVar(&filter.Policy, "policy", "", "show only flows that this `policy` decided")
	flags.Uint16Var(&filter.Port, "port", 0, "show only flows to this `port`")
	flags.DurationVar(&filter.Since, "since", 0, "show only flows of the last `duration`, such as 10m (default: all that are retained)")
	addFormat[httpapi.Flow](a, cmd, &form, "table")
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Client, _ []string) error {
		if follow {
			return a.followFlows(ctx, c, filter, &form)
		}
		return a.listFlows(ctx, c, filter, &form)
	})
	cmd.AddCommand(a.flowsRecordCommand(), a.flowsStopCommand())
	return cmd
}

// selectFlows adds the flags that restrict a flows command to certain containers or to this host.
func selectFlows(flags *pflag.FlagSet, filter *client.FlowFilter) {
	flags.StringVar(&filter.Container, "container", "", "only the container with this `name` or ID; it need not exist yet")
	selectorFlag(flags, &filter.For, "only the containers that match this label `selector`, such as app=build")
	flags.BoolVar(&filter.Local, "local", false, "only this host (default: all hosts of the cluster)")
}

func selectorFlag(flags *pflag.FlagSet, selector *map[string]string, usage string) {
	flags.Func("for", usage, func(text string) (err error) {
		*selector, err = cnm.ParseSelector(text)
		return err
	})
}

func (a *app) listFlows(ctx context.Context, c *client.Client, filter client.FlowFilter, form *formatter) error {
	report, err := c.Flows(ctx, filter)
	if err != nil {
		return err
	}
	a.warnOfFlowHosts(nil, report.Hosts)
	if form.text != "table" {
		return printList(form, report.Flows)
	}
	for _, f := range report.Flows {
		a.printf("%s\n", flowLine(f, f.Count))
	}
	recording := slices.ContainsFunc(report.Hosts, func(h httpapi.FlowHost) bool { return len(h.Recordings) > 0 })
	if len(report.Flows) == 0 && !recording {
		a.notef("No flows. Allowed connections are recorded only during \"dnet flows --follow\" and after \"dnet flows record\".\n")
	}
	return nil
}

// maxFollowed is the maximum number of flows whose connection counts are remembered while following flows.
const maxFollowed = 1 << 17

func (a *app) followFlows(ctx context.Context, c *client.Client, filter client.FlowFilter, form *formatter) error {
	ctx, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM) // catch signals so that the recording is stopped on exit
	defer stop()
	shown, connected := make(map[string]httpapi.Flow), false
	var hosts []httpapi.FlowHost
	for report, err := range c.FollowFlows(ctx, filter) {
		if err != nil && hosts == nil {
			return err
		}
		if err != nil && connected {
			a.notef("dnet: lost the connection to the daemon, reconnecting: %s\n", err)
		}
		if connected = err == nil; !connected {
			continue
		}
		a.warnOfFlowHosts(hosts, report.Hosts)
		hosts = report.Hosts
		if len(shown) > maxFollowed {
			clear(shown)
		}
		for _, f := range report.Flows {
			count := newConnections(shown[f.ID], f)
			if count == 0 {
				continue
			}
			shown[f.ID] = httpapi.Flow{Count: f.Count, Last: f.Last}
			if err := a.showFlow(form, f, count); err != nil || a.out.err != nil {
				return err
			}
		}
	}
	return nil
}

// newConnections returns how many of a flow's connections have not been printed yet. f is the flow's latest report, and
// "shown" is the report that was last printed.
//
// The result is normally f.Count minus shown.Count. The counts are comparable even if they come from the hosts at
// opposite ends of the flow, because both hosts report the same connections at about the same time. If f began after
// the printed report ended, as when a restarted daemon counts from zero, the result is f.Count.
func newConnections(shown, f httpapi.Flow) uint64 {
	switch {
	case f.First.After(shown.Last.Add(time.Second)):
		return f.Count
	case f.Count > shown.Count:
		return f.Count - shown.Count
	}
	return 0
}

func (a *app) showFlow(form *formatter, f httpapi.Flow, count uint64) error {
	switch form.text {
	case "table":
		a.printf("%s\n", flowLine(f, count))
		return nil
	case "json":
		text, err := marshal(f, "")
		a.printf("%s", text)
		return err
	case "yaml":
		a.printf("---\n")
	}
	return form.print(f)
}

// warnOfFlowHosts prints warnings about the hosts in a flow report. It warns if a host has a new error, or if a host's
// count of missed flows has grown. The "before" parameter holds the hosts of the previous report.
func (a *app) warnOfFlowHosts(before, hosts []httpapi.FlowHost) {
	for _, h := range hosts {
		var was httpapi.FlowHost
		if i := slices.IndexFunc(before, func(other httpapi.FlowHost) bool { return other.ID == h.ID }); i >= 0 {
			was = before[i]
		}
		name := "this host"
		if h.Name != "" {
			name = fmt.Sprintf("host %q", h.Name)
		}
		if h.Error != "" && h.Error != was.Error {
			a.warn([]string{fmt.Sprintf("%s is left out: %s", name, h.Error)})
		}
		if h.Missed > was.Missed && was.Error == "" {
			a.warn([]string{fmt.Sprintf("%s has missed %d connections or drops, which exceeded its limits", name, h.Missed-was.Missed)})
		}
	}
}

// flowLine formats a flow as one human-readable line.
func flowLine(f httpapi.Flow, count uint64) string {
	verdict := f.Verdict
	if len(f.Policies) > 0 {
		verdict += " by " + strings.Join(f.Policies, ", ")
	}
	if count > 1 {
		verdict += fmt.Sprintf("  (%d times)", count)
	}
	return fmt.Sprintf("%s  %s  %s", f.Last.Local().Format("2006-01-02T15:04:05"), flowWay(f), verdict)
}

// flowWay formats a flow's source and destination, as in "web -> db:5432".
func flowWay(f httpapi.Flow) string {
	to := f.To.Name
	var notes []string
	if f.To.Service != "" {
		to, notes = f.To.Service, append(notes, "backend "+f.To.Name)
	}
	switch {
	case f.Protocol == httpapi.FlowLookup:
		notes = append(notes, cmp.Or(f.RecordType, "DNS")+" lookup")
	case f.Port == 0:
		notes = append(notes, f.Protocol)
	case f.Protocol == "tcp":
		to = net.JoinHostPort(to, strconv.Itoa(int(f.Port)))
	default:
		to = net.JoinHostPort(to, strconv.Itoa(int(f.Port))) + "/" + f.Protocol
	}
	from := f.From.Name
	if f.From.Host != "" && f.To.Host != "" && f.From.HostID != f.To.HostID {
		notes = append(notes, f.From.Host+" to "+f.To.Host)
	}
	if len(notes) > 0 {
		to += " (" + strings.Join(notes, ", ") + ")"
	}
	return from + " -> " + to
}

// recordingPrefix is the name prefix of the recordings that "dnet flows record" starts.
const recordingPrefix = "record-"

func (a *app) flowsRecordCommand() *cobra.Command {
	var filter client.FlowFilter
	var duration time.Duration
	cmd := &cobra.Command{
		Use: "record", Short: "Record connections in the background",
		Long:    `Record the connections of containers, for "dnet flows" and "dnet policy suggest". A recording ends with its daemon.`,
		Example: "  dnet flows record --for app=build --duration 24h",
		Args:    exactly(), ValidArgsFunction: cobra.NoFileCompletions,
	}
	selectFlows(cmd.Flags(), &filter)
	cmd.Flags().DurationVar(&duration, "duration", time.Hour, "how long to record; 168h at most")
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Client, _ []string) error {
		if duration < time.Second || duration > 7*24*time.Hour {
			return invalid("duration", duration.String(), "want 1s to 168h")
		}
		sum := sha256.Sum256([]byte(filter.Container + " " + cnm.FormatSelector(filter.For))) // derive the name from the filter, so that repeating the command renews the same recording
		hosts, err := c.RecordFlows(ctx, httpapi.FlowRecording{
			Name: fmt.Sprintf("%s%x", recordingPrefix, sum[:4]), Container: filter.Container, For: filter.For, Seconds: int(duration.Seconds()),
		}, filter.Local)
		if err != nil {
			return err
		}
		a.warnOfFlowHosts(nil, hosts)
		a.notef("Recording until %s. To end it earlier: dnet flows stop\n", time.Now().Add(duration).Format("2006-01-02T15:04:05"))
		return nil
	})
	return cmd
}

func (a *app) flowsStopCommand() *cobra.Command {
	var local bool
	cmd := &cobra.Command{
		Use: "stop", Short: "End the recordings of \"flows record\", and keep their flows",
		Args: exactly(), ValidArgsFunction: cobra.NoFileCompletions,
	}
	cmd.Flags().BoolVar(&local, "local", false, "only this host (default: all hosts of the cluster)")
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Client, _ []string) error {
		report, err := c.Flows(ctx, client.FlowFilter{Since: time.Nanosecond, Local: local})
		if err != nil {
			return err
		}
		var names []string
		for i, h := range report.Hosts {
			report.Hosts[i].Missed = 0
			for _, r := range h.Recordings {
				if strings.HasPrefix(r.Name, recordingPrefix) && !slices.Contains(names, r.Name) {
					names = append(names, r.Name)
				}
			}
		}
		a.warnOfFlowHosts(nil, report.Hosts)
		return a.eachOf(names, func(name string) error {
			_, err := c.StopRecordingFlows(ctx, name, local)
			return err
		})
	})
	return cmd
}

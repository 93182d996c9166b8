package command

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/docker/libnetwork/client"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/util/plaintext"
)

// shortestReach is the minimum interval between two connectivity measurements in "dnet cluster top".
const shortestReach = time.Second

func (a *app) clusterTopCommand() *cobra.Command {
	var once bool
	var interval time.Duration
	var form formatter
	cmd := &cobra.Command{
		Use: "top", Short: "Show connectivity and latency between hosts",
		Long: `Show connectivity and latency between hosts. For each update, containers on all hosts exchange
small and MTU-sized pings. On a terminal the display refreshes until you press q.

REACHES counts the probed hosts that replied. In the matrix each row is a sender: "!!" means no
reply, and "mtu" that large packets are lost. Hosts without containers on a common overlay network
send no pings: "ok" means that tunnel packets arrive, and "." that the state is unknown.`,
		Example: "  dnet cluster top\n  dnet cluster top --once --format json",
		Args:    exactly(), ValidArgsFunction: cobra.NoFileCompletions,
	}
	cmd.Flags().BoolVar(&once, "once", false, "print one update and exit")
	cmd.Flags().DurationVarP(&interval, "interval", "i", 3*time.Second, "time between updates")
	addFormat[httpapi.ClusterReach](a, cmd, &form, "table")
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Client, _ []string) error {
		if interval < shortestReach {
			return invalid("interval", interval.String(), "must be at least "+shortestReach.String())
		}
		reach, err := c.ClusterReach(ctx)
		if err != nil {
			return outsideCluster(err)
		}
		if form.text != "table" {
			return a.reachLines(ctx, c, &form, reach, interval, once)
		}
		if once {
			a.printf("%s\n", rendered(strings.Join(a.reachPicture(reach, 0, 0), "\n")))
			return nil
		}
		return a.reachPictures(ctx, c, reach, interval)
	})
	return cmd
}

// reachLines prints the connectivity between the cluster's hosts in a machine-readable format. Unless once is true, it
// measures and prints again after each interval.
func (a *app) reachLines(ctx context.Context, c *client.Client, form *formatter, reach httpapi.ClusterReach, interval time.Duration, once bool) error {
	for {
		if err := form.print(reach); err != nil || once || a.out.err != nil {
			return err
		}
		time.Sleep(interval)
		var err error
		if reach, err = c.ClusterReach(ctx); err != nil {
			return err
		}
	}
}

// reachPictures redraws the connectivity view until the user quits. It shows a notice while the daemon does not answer.
func (a *app) reachPictures(ctx context.Context, c *client.Client, reach httpapi.ClusterReach, interval time.Duration) error {
	screen, ctx := a.openScreen(ctx)
	defer screen.restore()
	ticks := time.NewTicker(interval)
	defer ticks.Stop()
	var err error
	for a.out.err == nil {
		width, height := screen.size()
		title := fmt.Sprintf("%s, every %s; press q to quit", time.Now().Format(time.TimeOnly), interval)
		if err != nil {
			title = "update failed: " + plaintext.Sanitize(err.Error())
		}
		screen.draw(append([]string{shorten(title, width)}, a.reachPicture(reach, width, max(height-1, 0))...))
		select {
		case <-ctx.Done():
			return nil
		case <-ticks.C:
		}
		var next httpapi.ClusterReach
		if next, err = c.ClusterReach(ctx); err == nil {
			reach = next
		}
	}
	return nil
}

// reachPicture renders the connectivity view within width and height, where 0 means unlimited. If space is short, the
// list of problems takes priority over the hosts and the matrix.
func (a *app) reachPicture(r httpapi.ClusterReach, width, height int) []string {
	var problems []string
	for _, p := range r.Problems {
		problems = append(problems, wrap(plaintext.Sanitize(p.Message+"; "+p.Fix), width, "  ")...)
	}
	hosts, matrix := reachHosts(r, width), a.reachMatrix(r, width)
	if len(problems) > 0 {
		problems = append([]string{""}, problems...)
	}
	if height > 0 {
		if len(hosts)+len(matrix)+len(problems) > height {
			matrix = nil
		}
		// Shorten the table of hosts to make room for the list of problems, but never to less than half of the screen's
		// height.
		room := max(height-len(problems), min(height/2, len(hosts)))
		if len(hosts) > room {
			rest := fmt.Sprintf("... and %d more hosts", len(hosts)-room+1)
			hosts = append(hosts[:max(room-1, 0)], shorten(rest, width))
		}
	}
	lines := slices.Concat(hosts, matrix, problems)
	if height > 0 {
		lines = lines[:min(len(lines), height)]
	}
	return lines
}

// reachHosts renders the table of hosts in the connectivity view, as lines.
func reachHosts(r httpapi.ClusterReach, width int) []string {
	var text strings.Builder
	table := tabwriter.NewWriter(&text, 0, 1, 2, ' ', 0)
	_, _ = fmt.Fprintln(table, " \tHOST\tREACHES\tROUND TRIP\tCONTAINERS\tADDRESS\tNETWORKS\tPATH\tMTU") // writing to a builder cannot fail
	for i, h := range r.Hosts {
		reaches, trips, containers := "", "", "?"
		if h.Measured {
			reaches, trips = reached(r, h.ID)
			containers = strconv.Itoa(h.Containers)
		}
		_, _ = fmt.Fprintf(table, "%d\t%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s\n", i+1, plaintext.Sanitize(cmp.Or(h.Name, cut(h.ID, false))), reaches, trips, containers,
			hostAddress(h.Host), plaintext.Sanitize(strings.Join(h.Networks, " ")), plaintext.Sanitize(hostPath(h.Host)), hostMTU(h.Host))
	}
	_ = table.Flush()
	lines := strings.Split(strings.TrimSuffix(text.String(), "\n"), "\n")
	for i, line := range lines {
		lines[i] = shorten(strings.TrimRight(line, " "), width)
	}
	return lines
}

// reached formats two table cells for the host with the given ID: the number of other hosts that it can reach, and the
// range of its round-trip times to them.
func reached(r httpapi.ClusterReach, id string) (hosts, trips string) {
	tried, answered := 0, 0
	var shortest, longest int64
	for _, p := range r.Pairs {
		if p.From != id {
			continue
		}
		tried++
		if !lost(p) {
			answered++
		}
		if p.Microseconds != 0 {
			shortest, longest = min(cmp.Or(shortest, p.Microseconds), p.Microseconds), max(longest, p.Microseconds)
		}
	}
	if longest != 0 {
		trips = milliseconds(longest) + " ms"
	}
	if shortest != longest {
		trips = milliseconds(shortest) + " to " + trips
	}
	return fmt.Sprintf("%d of %d", answered, tried), trips
}

// lost reports whether the probe between a pair of hosts has failed.
func lost(p httpapi.ReachPair) bool { return p.Microseconds == 0 && (p.Network != "" || !p.Arrives) }

func milliseconds(micro int64) string {
	if micro >= 10_000 {
		return strconv.FormatInt(micro/1000, 10)
	}
	return strconv.FormatFloat(float64(micro)/1000, 'f', 1, 64)
}

// cellWidth is the width of a column in the round-trip matrix.
const cellWidth = 6

// reachMatrix renders the round-trip times between hosts, in milliseconds. It returns nil if they do not fit in width.
func (a *app) reachMatrix(r httpapi.ClusterReach, width int) []string {
	if len(r.Pairs) == 0 || (width > 0 && cellWidth*(len(r.Hosts)+1) > width) {
		return nil
	}
	worst := make(map[[2]string]httpapi.ReachPair)
	for _, p := range r.Pairs {
		between := [2]string{p.From, p.To}
		if before, is := worst[between]; !is || lost(p) || (!lost(before) && !p.Whole) {
			worst[between] = p
		}
	}
	heading := fmt.Sprintf("%-*s", cellWidth, "ms")
	for i := range r.Hosts {
		heading += fmt.Sprintf("%*d", cellWidth, i+1)
	}
	lines := []string{"", heading}
	for i, from := range r.Hosts {
		line := fmt.Sprintf("%-*d", cellWidth, i+1)
		for _, to := range r.Hosts {
			p, is := worst[[2]string{from.ID, to.ID}]
			text, colour := milliseconds(p.Microseconds), ""
			switch {
			case from.ID == to.ID:
				text = ""
			case !from.Measured:
				text = "?"
			case !is:
				text = "."
			case lost(p):
				text, colour = "!!", red
			case p.Microseconds == 0:
				text = "ok"
			case !p.Whole:
				text, colour = "mtu", yellow
			}
			text = fmt.Sprintf("%*s", cellWidth, text)
			if colour != "" {
				text = string(a.colour(colour, text))
			}
			line += text
		}
		lines = append(lines, strings.TrimRight(line, " "))
	}
	return lines
}

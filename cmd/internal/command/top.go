package command

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/docker/libnetwork/client"
	"github.com/docker/libnetwork/httpapi"
)

// shortestInterval is the minimum refresh interval, so that top does not load the host.
const shortestInterval = 100 * time.Millisecond

// rate is an interface's traffic per second during one interval.
type rate struct {
	Container string `json:"container"`
	Interface string `json:"interface"`
	Network   string `json:"network"`
	// RxBytes, TxBytes, RxPackets and TxPackets are the bytes and packets per second that the container received and
	// sent.
	RxBytes   float64 `json:"rx_bytes_per_second"`
	TxBytes   float64 `json:"tx_bytes_per_second"`
	RxPackets float64 `json:"rx_packets_per_second"`
	TxPackets float64 `json:"tx_packets_per_second"`
	// Lost counts the errors and drops of both directions during the interval.
	Lost uint64 `json:"lost"`
}

func (a *app) topCommand() *cobra.Command {
	var count int
	var interval time.Duration
	var form formatter
	cmd := &cobra.Command{
		Use: "top", SuggestFor: []string{"stats"}, Short: "Show container traffic, busiest first",
		Long: `Show the traffic of each container interface, busiest first. RX is what the container receives. On
a terminal the table refreshes in place; otherwise tables are printed one after another.`,
		Example: "  dnet top\n  dnet top --count 1 --interval 10s --format json",
		Args:    exactly(), ValidArgsFunction: cobra.NoFileCompletions,
	}
	cmd.Flags().IntVarP(&count, "count", "n", 0, "exit after this many updates (default: no limit)")
	cmd.Flags().DurationVarP(&interval, "interval", "i", 2*time.Second, "sampling interval")
	addFormat[rate](a, cmd, &form, "table")
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Client, _ []string) error {
		if interval < shortestInterval {
			return invalid("interval", interval.String(), "must be at least "+shortestInterval.String())
		}
		if count < 0 {
			return invalid("count", strconv.Itoa(count), "must not be negative")
		}
		return a.measure(ctx, c, &form, count, interval)
	})
	return cmd
}

// measure prints a table of the containers' traffic rates after each interval.
func (a *app) measure(ctx context.Context, c *client.Client, form *formatter, count int, interval time.Duration) error {
	before, err := c.Statistics(ctx)
	if err != nil {
		return err
	}
	last := time.Now()
	ticks := time.NewTicker(interval)
	defer ticks.Stop()
	var cells containerCells
	for shown := 0; count == 0 || shown < count; shown++ {
		select {
		case <-ctx.Done():
			return nil
		case <-ticks.C:
		}
		now, err := c.Statistics(ctx)
		if err != nil {
			return err
		}
		at := time.Now()
		rates := difference(before, now, at.Sub(last).Seconds())
		before, last = now, at
		// Listing containers costs more than reading their counters, so do it only for a new one.
		if slices.ContainsFunc(rates, func(r rate) bool { return cells[r.Container] == "" }) {
			if cells, err = a.containerCells(ctx, c); err != nil {
				return err
			}
		}
		if err := a.showRates(form, rates, cells); err != nil || a.out.err != nil {
			return err
		}
	}
	return nil
}

// difference returns each interface's traffic rate between two readings of the counters, highest rate first. For an
// interface that was created or re-created in between, the earlier reading is taken to be zero.
func difference(before, now []httpapi.SandboxStatistics, seconds float64) []rate {
	type key struct{ sandbox, name string }
	old := map[key]httpapi.InterfaceStatistics{}
	for _, s := range before {
		for _, i := range s.Interfaces {
			old[key{s.SandboxID, i.Name}] = i
		}
	}
	rates := []rate{}
	for _, s := range now {
		for _, i := range s.Interfaces {
			was := old[key{s.SandboxID, i.Name}]
			since := func(now, was uint64) uint64 {
				if now < was {
					return now
				}
				return now - was
			}
			rates = append(rates, rate{
				Container: s.ContainerID, Interface: i.Name, Network: i.Network,
				RxBytes: float64(since(i.RxBytes, was.RxBytes)) / seconds, TxBytes: float64(since(i.TxBytes, was.TxBytes)) / seconds,
				RxPackets: float64(since(i.RxPackets, was.RxPackets)) / seconds, TxPackets: float64(since(i.TxPackets, was.TxPackets)) / seconds,
				Lost: since(i.RxErrors, was.RxErrors) + since(i.RxDropped, was.RxDropped) + since(i.TxErrors, was.TxErrors) + since(i.TxDropped, was.TxDropped),
			})
		}
	}
	slices.SortStableFunc(rates, func(a, b rate) int {
		return cmp.Or(cmp.Compare(b.RxBytes+b.TxBytes, a.RxBytes+a.TxBytes), cmp.Compare(a.Container, b.Container), cmp.Compare(a.Interface, b.Interface))
	})
	return rates
}

func (a *app) showRates(form *formatter, rates []rate, cells containerCells) error {
	switch {
	case form.template != nil:
		return printList(form, rates)
	case form.text == "json":
		text, err := marshal(rates, "")
		a.printf("%s", text)
		return err
	case form.text == "yaml":
		a.printf("---\n")
		return form.print(rates)
	}
	if a.outTerminal {
		a.printf("\x1b[H\x1b[2J") // move the cursor home and clear the screen
	}
	var rows [][]string
	for _, r := range rates {
		rows = append(rows, []string{
			cells.of(r.Container), r.Interface, r.Network, perSecond(r.RxBytes, "B"), perSecond(r.TxBytes, "B"),
			perSecond(r.RxPackets, ""), perSecond(r.TxPackets, ""), strconv.FormatUint(r.Lost, 10),
		})
	}
	a.table([]string{"CONTAINER", "INTERFACE", "NETWORK", "RX/S", "TX/S", "RX PACKETS/S", "TX PACKETS/S", "LOST"}, rows, false)
	return nil
}

// perSecond formats a rate with an SI prefix, as in 1.5 kB.
func perSecond(value float64, unit string) string {
	prefix := ""
	for _, next := range []string{"k", "M", "G", "T"} {
		if value < 1000 {
			break
		}
		value, prefix = value/1000, next
	}
	if prefix == "" {
		return strings.TrimSpace(fmt.Sprintf("%.0f %s", value, unit))
	}
	return fmt.Sprintf("%.1f %s%s", value, prefix, unit)
}

package command

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/docker/libnetwork/client"
	"github.com/docker/libnetwork/httpapi"
)

// eventFilters returns, for each KEY of --filter KEY=VALUE, a function that reports whether an event matches the value.
func eventFilters() map[string]func(httpapi.Event, string) bool {
	return map[string]func(httpapi.Event, string) bool{
		"type":   func(e httpapi.Event, v string) bool { return e.Type == v },
		"action": func(e httpapi.Event, v string) bool { return e.Action == v },
		"name":   func(e httpapi.Event, v string) bool { return e.Name == v },
		"id":     func(e httpapi.Event, v string) bool { return isPrefix(e.ID, v) },
		"container": func(e httpapi.Event, v string) bool {
			return isPrefix(e.Container, v) || (e.Type == "sandbox" && isPrefix(e.Name, v))
		},
		"network": func(e httpapi.Event, v string) bool {
			aboutNetwork := e.Type == "network" && (e.Name == v || isPrefix(e.ID, v))
			return e.Network == v || isPrefix(e.NetworkID, v) || aboutNetwork
		},
	}
}

// eventFlags holds the flags of dnet events.
type eventFlags struct {
	since uint64
	// from is the time of the earliest event to show. The zero time shows all events.
	from    time.Time
	count   int
	form    formatter
	filters []string
}

// setSince parses --since, which is an event ID or a duration before now.
func (f *eventFlags) setSince(text string) error {
	number, err := strconv.ParseUint(text, 10, 64)
	if err == nil {
		f.since, f.from = number, time.Time{}
		return nil
	}
	ago, err := time.ParseDuration(text)
	if err != nil || ago < 0 {
		return errors.New("want an event ID or a duration, such as 5m")
	}
	f.since, f.from = 0, time.Now().Add(-ago)
	return nil
}

func (a *app) eventsCommand() *cobra.Command {
	f := eventFlags{since: client.FromNow}
	v := view[httpapi.Event]{filters: eventFilters()}
	cmd := &cobra.Command{
		Use: "events", Short: "Stream the daemon's events",
		Long: `Stream events until interrupted, reconnecting if the daemon restarts. JSON output has one event
per line.`,
		Example: `  dnet events --since 0 --count 10
  dnet events --filter type=endpoint --filter action=join --format '{{.Container}} {{.Network}}'`,
		Args: exactly(), ValidArgsFunction: cobra.NoFileCompletions,
	}
	flags := cmd.Flags()
	flags.Func("since", "replay events since this `id|duration`, such as 5m; 0 is the oldest retained (default: now)", f.setSince)
	flags.IntVarP(&f.count, "count", "n", 0, "exit after this many events (default: no limit)")
	flags.StringArrayVarP(&f.filters, "filter", "f", nil, "filter by `key=value`; repeatable; keys: "+strings.Join(v.keys(), ", "))
	addFormat[httpapi.Event](a, cmd, &f.form, "table")
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Client, _ []string) error {
		if err := v.check(&listFlags{filters: f.filters}); err != nil {
			return err
		}
		return a.follow(ctx, c, v, &f)
	})
	return cmd
}

// follow streams the daemon's events and prints those that pass the filters.
func (a *app) follow(ctx context.Context, c *client.Client, v view[httpapi.Event], f *eventFlags) error {
	options := client.EventOptions{After: f.since, Lost: func(err error) {
		a.notef("dnet: lost the connection to the daemon, reconnecting: %s\n", err)
	}}
	shown := 0
	for event, err := range c.Events(ctx, options) {
		if err != nil {
			return err
		}
		// Never filter out a "missed" event, which tells the user that some events were lost.
		if event.Action != "missed" && (event.Time.Before(f.from) || len(v.keep([]httpapi.Event{event}, f.filters)) == 0) {
			continue
		}
		if err := a.showEvent(&f.form, event); err != nil || a.out.err != nil {
			return err
		}
		if shown++; shown == f.count {
			return nil
		}
	}
	return nil
}

func (a *app) showEvent(form *formatter, e httpapi.Event) error {
	switch form.text {
	case "table":
		a.printf("%s\n", eventLine(e))
		return nil
	case "json":
		text, err := marshal(e, "")
		a.printf("%s", text)
		return err
	case "yaml":
		a.printf("---\n")
	}
	return form.print(e)
}

// eventLine formats an event as one human-readable line.
func eventLine(e httpapi.Event) string {
	words := []string{e.Time.Local().Format("2006-01-02T15:04:05.000Z07:00"), e.Type, e.Action}
	if e.Name != "" {
		words = append(words, e.Name)
	}
	if e.ID != "" {
		words = append(words, cut(e.ID, false))
	}
	var more []string
	for _, pair := range [][2]string{{"network", e.Network}, {"container", cutName(e.Container, false)}, {"detail", e.Detail}} {
		if pair[1] != "" && !slices.Contains(words[3:], pair[1]) {
			more = append(more, pair[0]+"="+pair[1])
		}
	}
	if len(more) > 0 {
		words = append(words, "("+strings.Join(more, ", ")+")")
	}
	return strings.Join(words, " ")
}

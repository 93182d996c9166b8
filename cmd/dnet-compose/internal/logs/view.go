// Package logs shows the logs of a project's containers on all hosts as one stream, in time order.
package logs

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/cmdline"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/console"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/fleet"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/internal/cnm"
)

// logTimeLayout is the form in which Docker prints a timestamp.
const logTimeLayout = "2006-01-02T15:04:05.000000000Z07:00"

// View shows the logs of some services' containers on all hosts. It reads them from Docker, because the output of
// Compose is not in time order, and covers only one host.
type View struct {
	*console.Console
	project  *project.Project
	reload   func() *project.Project
	services []string
	// index is the number of the one container to show on each host, or "" for all.
	index string
	// showsNewServices is true if the view includes the services that are added to the project later.
	showsNewServices bool
	// waitsForFirst makes a view that has no container follow until one appears.
	waitsForFirst bool

	lines                logRange
	timestamps, noPrefix bool
	output               io.Writer
	// muted lists the services whose lines are not printed.
	muted []string

	hosts []*logHost
}

// logHost is a host of a View.
type logHost struct {
	*fleet.Host
	// since is the start of the lines to show, by the host's clock.
	since time.Time
	// sources has the containers that have been found so far.
	sources []*logSource
	// nameWidth is the length to which the names of the containers are padded.
	nameWidth int
}

// logSource is a container of a View.
type logSource struct {
	host      *fleet.Host
	container survey.Container
	prefix    string
	// next is the time from which its lines have not been read yet.
	next time.Time
	// started tells the reader of a followed log that the container has started.
	started chan struct{}
}

// NewView returns a view without hosts, for the command's services and flags. reload returns the project
// with the present compose.hosts. The view calls outputFailed if a line cannot be written.
func NewView(output *console.Console, p *project.Project, o cmdline.Options, reload func() *project.Project, outputFailed func()) (*View, error) {
	const withDependencies = false
	services, err := p.Select(o.Args, withDependencies)
	if err != nil {
		return nil, err
	}

	flags := o.ComposeFlags
	view := &View{
		Console:          output,
		reload:           reload,
		project:          p,
		services:         services,
		index:            strings.TrimLeft(flags.Value("index"), "0"),
		showsNewServices: len(o.Args) == 0 && !p.Partial,
		waitsForFirst:    o.Verb == "logs",
		timestamps:       flags.IsSet("timestamps"),
		noPrefix:         o.NoLogPrefix,
		output:           &sharedOutput{to: output.Stdout, failed: outputFailed},
	}
	if _, err := strconv.ParseUint(view.index, 10, 16); view.index != "" && (err != nil || len(o.Args) != 1) {
		return nil, project.Invalidf("--index %q: want a number, and exactly one service", flags.Value("index"))
	}

	if count, err := strconv.Atoi(flags.Value("tail")); err == nil && count >= 0 { // Docker takes the rest for "all"
		view.lines.tail = strconv.Itoa(count)
	}
	for name, bound := range map[string]*time.Time{"since": &view.lines.since, "until": &view.lines.until} {
		if *bound, err = parseLogTime(flags.Value(name), time.Now()); err != nil {
			return nil, project.Invalidf("--%s %q: %v", name, flags.Value(name), err)
		}
	}

	return view, nil
}

// AddSurveyedHost adds a host with the containers that the survey has found.
func (v *View) AddSurveyedHost(h *fleet.Host) { v.addHost(h, h.Containers, v.lines.since) }

// Attach adds some hosts with their present containers, to show what these have logged since a time. As Compose does, it
// mutes the services with "attach: false".
func (v *View) Attach(ctx context.Context, hosts []*fleet.Host, began time.Time) error {
	for name, s := range v.project.Model.Services {
		if s.Attach != nil && !*s.Attach {
			v.muted = append(v.muted, name)
		}
	}

	for _, h := range hosts {
		containers, now, err := fleet.GetWithHostTime[[]survey.Container](ctx, h, fleet.ProjectContainersPath(v.project.Name))
		if err != nil {
			return cnm.Wrap(h.Name, err)
		}
		v.addHost(h, containers, now.Add(-time.Since(began))) // the host's clock may differ
	}

	return nil
}

// addHost adds a host, with those of its containers that belong to the view.
func (v *View) addHost(h *fleet.Host, containers []survey.Container, since time.Time) {
	added := &logHost{Host: h, since: since}
	v.hosts = append(v.hosts, added)

	containers = slices.DeleteFunc(slices.Clone(containers), func(c survey.Container) bool { return !v.includes(c) })
	for _, c := range containers {
		added.nameWidth = max(added.nameWidth, len(v.shortName(c)))
	}
	for _, c := range containers {
		v.addSource(added, c)
	}
}

func (v *View) includes(c survey.Container) bool {
	hasIndex := v.index == "" || c.Labels[project.LabelNumber] == v.index

	return hasIndex && slices.Contains(v.services, c.Service(v.project.Name))
}

// shortName returns the name under which Compose shows a container's lines.
func (v *View) shortName(c survey.Container) string {
	separator := v.project.Separator
	generated := c.Service(v.project.Name) + separator + c.Labels[project.LabelNumber]

	if strings.Contains(c.Name(), v.project.Name+separator+generated) { // an update renames containers for a moment
		return generated
	}

	return c.Name()
}

func (v *View) addSource(h *logHost, c survey.Container) *logSource {
	source := &logSource{host: h.Host, container: c, next: h.since, started: make(chan struct{}, 1)}
	if !v.noPrefix {
		source.prefix = fmt.Sprintf("%s %-*s  | ", h.Name, h.nameWidth, v.shortName(c))
	}
	h.sources = append(h.sources, source)

	return source
}

// Show prints the lines that have been logged so far and, with follow, the new ones.
func (v *View) Show(ctx context.Context, follow bool) error {
	err := v.showPast(ctx)
	if follow && ctx.Err() == nil {
		return errors.Join(err, v.follow(ctx))
	}

	return err
}

// showPast prints the lines that have been logged so far, in time order. Each log is in that order already, so it
// holds only a few lines of each in memory.
func (v *View) showPast(ctx context.Context) error {
	type queue struct {
		source *logSource
		lines  chan logLine
		head   logLine
	}

	var queues []*queue
	for _, h := range v.hosts {
		for _, source := range h.sources {
			queues = append(queues, &queue{source: source, lines: make(chan logLine, 16)})
		}
	}

	errs := make([]error, len(queues))
	var readers sync.WaitGroup
	for i, q := range queues {
		readers.Go(func() {
			defer close(q.lines)
			errs[i] = v.readPast(ctx, q.source, func(line logLine) { q.lines <- line })
		})
	}

	advance := func(q *queue) (hasEnded bool) {
		head, isOpen := <-q.lines
		q.head = head
		return !isOpen
	}
	queues = slices.DeleteFunc(queues, advance)

	for len(queues) > 0 {
		oldest := slices.MinFunc(queues, func(a, b *queue) int { return a.head.time.Compare(b.head.time) })
		v.print(oldest.source, oldest.head)
		if advance(oldest) {
			queues = slices.DeleteFunc(queues, func(q *queue) bool { return q == oldest })
		}
	}
	readers.Wait()

	return errors.Join(errs...)
}

// ReadStore calls emit for the selected lines that a container has logged so far.
func (v *View) readPast(ctx context.Context, source *logSource, emit func(logLine)) error {
	lines := v.lines
	if lines.tail == "0" { // the last line tells where the new ones begin
		lines.tail = "1"
		emit = func(logLine) {}
	}

	return v.read(ctx, source, lines, emit)
}

// read calls emit for the lines of a container from source.next on, and advances that time. A container that is gone,
// or whose logging driver keeps no log, is no error.
func (v *View) read(ctx context.Context, source *logSource, lines logRange, emit func(logLine)) error {
	lines.since = source.next
	err := readLog(ctx, source.host, source.container.ID, lines, func(line logLine) {
		if !line.time.Before(source.next) {
			source.next = line.time.Add(time.Nanosecond)
		}
		emit(line)
	})

	switch {
	case err == nil || errors.Is(err, cnm.NotFound) || ctx.Err() != nil:
		return nil //nolint:nilerr // an interrupted command has no more to read
	case errors.Is(err, cnm.Unsupported):
		v.WarnOnce("%s: cannot read the log of %s: %v", source.host.Name, source.container.Name(), err)
		return nil
	default:
		return fmt.Errorf("%s: read the log of %s: %w", source.host.Name, source.container.Name(), err)
	}
}

func (v *View) print(source *logSource, line logLine) {
	if slices.Contains(v.muted, source.container.Service(v.project.Name)) {
		return
	}

	prefix := source.prefix
	if v.timestamps {
		prefix += line.time.UTC().Format(logTimeLayout) + " "
	}

	_, _ = fmt.Fprintf(v.output, "%s%s\n", prefix, line.text) // a failure ends the command's context
}

// sharedOutput is a writer for several goroutines. It calls failed after an error.
type sharedOutput struct {
	mu     sync.Mutex
	to     io.Writer
	failed func()
}

// Write implements io.Writer.
func (o *sharedOutput) Write(text []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()

	n, err := o.to.Write(text)
	if err != nil {
		o.failed()
	}

	return n, err
}

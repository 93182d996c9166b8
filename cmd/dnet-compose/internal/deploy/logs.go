package deploy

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

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/placement"
	"github.com/docker/libnetwork/internal/cnm"
)

// logTimeLayout is the form in which Docker prints a timestamp.
const logTimeLayout = "2006-01-02T15:04:05.000000000Z07:00"

// logView shows the logs of some services' containers on all hosts. It reads them from Docker, because the output of
// Compose is not in time order, and covers only one host.
type logView struct {
	*console
	project  *project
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

// logHost is a host of a logView.
type logHost struct {
	*host
	// since is the start of the lines to show, by the host's clock.
	since time.Time
	// sources has the containers that have been found so far.
	sources []*logSource
	// nameWidth is the length to which the names of the containers are padded.
	nameWidth int
}

// logSource is a container of a logView.
type logSource struct {
	host      *host
	container placement.Container
	prefix    string
	// next is the time from which its lines have not been read yet.
	next time.Time
	// started tells the reader of a followed log that the container has started.
	started chan struct{}
}

// logs implements the verb logs.
func (j *job) logs(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	view, err := j.newLogView(cancel)
	if err != nil {
		return err
	}
	if _, err := j.survey(ctx, scope{}); err != nil {
		return err
	}

	unreachable := j.fleet.unreachableError()
	if unreachable != nil && j.options.follow { // such a command may never reach the final error
		j.notef("warning: %v\n", unreachable)
	}

	for _, h := range j.fleet.hosts {
		view.addHost(h, h.Containers, view.lines.since)
	}
	err = view.show(ctx, j.options.follow)
	if ctx.Err() != nil { // the user has seen enough
		return statusInterrupted
	}

	return errors.Join(err, unreachable)
}

// newLogView returns a view without hosts, for the command's services and flags. It calls outputFailed if a line cannot
// be written.
func (j *job) newLogView(outputFailed func()) (*logView, error) {
	services, err := j.selectNamedServices()
	if err != nil {
		return nil, err
	}

	flags := j.options.composeFlags
	view := &logView{
		console:          j.console,
		project:          j.project,
		services:         services,
		index:            strings.TrimLeft(flags.Value("index"), "0"),
		showsNewServices: len(j.options.args) == 0 && !j.project.placement.Partial,
		waitsForFirst:    j.options.verb == "logs",
		timestamps:       flags.IsSet("timestamps"),
		noPrefix:         j.options.noLogPrefix,
		output:           &sharedOutput{to: j.stdout, failed: outputFailed},
	}
	if _, err := strconv.ParseUint(view.index, 10, 16); view.index != "" && (err != nil || len(j.options.args) != 1) {
		return nil, invalidf("--index %q: want a number, and exactly one service", flags.Value("index"))
	}

	if count, err := strconv.Atoi(flags.Value("tail")); err == nil && count >= 0 { // Docker takes the rest for "all"
		view.lines.tail = strconv.Itoa(count)
	}
	for name, bound := range map[string]*time.Time{"since": &view.lines.since, "until": &view.lines.until} {
		if *bound, err = parseLogTime(flags.Value(name), time.Now()); err != nil {
			return nil, invalidf("--%s %q: %v", name, flags.Value(name), err)
		}
	}

	return view, nil
}

// addHost adds a host, with those of its containers that belong to the view.
func (v *logView) addHost(h *host, containers []placement.Container, since time.Time) {
	added := &logHost{host: h, since: since}
	v.hosts = append(v.hosts, added)

	containers = slices.DeleteFunc(slices.Clone(containers), func(c placement.Container) bool { return !v.includes(c) })
	for _, c := range containers {
		added.nameWidth = max(added.nameWidth, len(v.shortName(c)))
	}
	for _, c := range containers {
		v.addSource(added, c)
	}
}

func (v *logView) includes(c placement.Container) bool {
	hasIndex := v.index == "" || c.Labels[placement.LabelNumber] == v.index

	return hasIndex && slices.Contains(v.services, c.Service(v.project.Name))
}

// shortName returns the name under which Compose shows a container's lines.
func (v *logView) shortName(c placement.Container) string {
	separator := v.project.placement.Separator
	generated := c.Service(v.project.Name) + separator + c.Labels[placement.LabelNumber]

	if strings.Contains(c.Name(), v.project.Name+separator+generated) { // an update renames containers for a moment
		return generated
	}

	return c.Name()
}

func (v *logView) addSource(h *logHost, c placement.Container) *logSource {
	source := &logSource{host: h.host, container: c, next: h.since, started: make(chan struct{}, 1)}
	if !v.noPrefix {
		source.prefix = fmt.Sprintf("%s %-*s  | ", h.Name, h.nameWidth, v.shortName(c))
	}
	h.sources = append(h.sources, source)

	return source
}

// show prints the lines that have been logged so far and, with follow, the new ones.
func (v *logView) show(ctx context.Context, follow bool) error {
	err := v.showHistory(ctx)
	if follow && ctx.Err() == nil {
		return errors.Join(err, v.follow(ctx))
	}

	return err
}

// showHistory prints the lines that have been logged so far, in time order. Each log is in that order already, so it
// holds only a few lines of each in memory.
func (v *logView) showHistory(ctx context.Context) error {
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
			errs[i] = v.readHistory(ctx, q.source, func(line logLine) { q.lines <- line })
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

// readHistory calls emit for the selected lines that a container has logged so far.
func (v *logView) readHistory(ctx context.Context, source *logSource, emit func(logLine)) error {
	lines := v.lines
	if lines.tail == "0" { // the last line tells where the new ones begin
		lines.tail = "1"
		emit = func(logLine) {}
	}

	return v.read(ctx, source, lines, emit)
}

// read calls emit for the lines of a container from source.next on, and advances that time. A container that is gone,
// or whose logging driver keeps no log, is no error.
func (v *logView) read(ctx context.Context, source *logSource, lines logRange, emit func(logLine)) error {
	lines.since = source.next
	err := source.host.readLog(ctx, source.container.ID, lines, func(line logLine) {
		if !line.time.Before(source.next) {
			source.next = line.time.Add(time.Nanosecond)
		}
		emit(line)
	})

	switch {
	case err == nil || errors.Is(err, cnm.NotFound) || ctx.Err() != nil:
		return nil //nolint:nilerr // an interrupted command has no more to read
	case errors.Is(err, cnm.Unsupported):
		v.warnOnce("%s: cannot read the log of %s: %v", source.host.Name, source.container.Name(), err)
		return nil
	default:
		return fmt.Errorf("%s: read the log of %s: %w", source.host.Name, source.container.Name(), err)
	}
}

func (v *logView) print(source *logSource, line logLine) {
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

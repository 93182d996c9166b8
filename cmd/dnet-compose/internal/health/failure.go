package health

import (
	"context"
	"slices"
	"strings"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/fleet"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
)

// containerFailure is the error for a container that has failed.
type containerFailure struct {
	container *Watched
	// phrase is, for example, "is unhealthy". logsCommand shows the log of the container's service.
	phrase, logsCommand string
	// isOverdue is true if the container has only reached a time limit. advice is then a further line.
	isOverdue bool
	advice    string
}

// Error advises logsCommand only if the container still exists. A start-first update or a rollback removes it after the
// failure, and before the command prints its error.
func (f *containerFailure) Error() string {
	text := f.container.describe(f.phrase)
	if !slices.Contains(survey.ListIDs(f.container.Host.Containers), f.container.Container.ID) {
		return text
	}

	return text + "; see: " + f.logsCommand + f.advice
}

// reportFailure prints a failed container's log, and returns the command's error.
func (w *Watcher) reportFailure(ctx context.Context, c *Watched, phrase string) error {
	w.showLog(ctx, c)
	c.isReported = true

	service := c.Container.Service(w.project.Name)
	failure := &containerFailure{container: c, phrase: phrase, logsCommand: w.request.Command("logs", service), isOverdue: c.mayBeBusy()}
	if failure.isOverdue && w.request.Kind == plan.Deploy && !w.project.AsksForRollback(service) {
		failure.advice = "\nit keeps running, because it may be migrating data; to wait longer, repeat the command with --wait-timeout"
		if c.missingPort != "" {
			failure.advice += ", or with --wait=false if it no longer has to listen there"
		}
	}

	return failure
}

// explainCrash prints a container's log when the latest inspection is the first to show that Docker has restarted it.
// The wait goes on, because some programs crash until their database answers.
func (w *Watcher) explainCrash(ctx context.Context, c *Watched) {
	hasCrashed := c.latest.State.Status == "restarting" || (c.Started && c.latest.RestartCount > 0)
	if !hasCrashed || w.shownLines[c.Container.ID] != nil {
		return
	}

	w.Notef("%s\n", c.describe("has exited, and Docker restarts it"))
	w.showLog(ctx, c)
}

// ShowFailedLogs prints the last log lines of the containers that may have made a run of Compose fail.
func (w *Watcher) ShowFailedLogs(ctx context.Context, h *fleet.Host, services []string) {
	containers := w.ListContainers(h, services...)
	for _, c := range containers {
		c.IsNew = slices.ContainsFunc(w.started, func(started *Watched) bool { return started.IsNew && started.Container.ID == c.Container.ID })
	}
	inspectAll(ctx, containers) // a container that cannot be inspected is left out

	for _, c := range containers {
		if c.latest.State.ExitCode != 0 || c.latest.State.Health.Status == "unhealthy" {
			w.showLog(ctx, c)
		}
	}
}

// showLog prints the whole log of a new container, which a rollback is about to remove, and the last lines of any other. It
// leaves out what it has printed before, and further runs that only repeat that.
func (w *Watcher) showLog(ctx context.Context, c *Watched) {
	heading, flags := "the last output", []string(nil)
	if c.IsNew {
		heading, flags = "the output", []string{"--tail=all"}
	}

	var lines []string
	for line := range strings.Lines(w.fleet.ReadLogTail(ctx, c.Host, c.Container.ID, flags...)) {
		lines = append(lines, strings.TrimRight(line, "\r\n"))
	}

	shown := w.shownLines[c.Container.ID]
	if shown == nil {
		shown = map[string]bool{}
		w.shownLines[c.Container.ID] = shown
	}

	firstNew := slices.IndexFunc(lines, func(line string) bool { return !shown[line] })
	if firstNew < 0 {
		return
	}

	w.Notef("%s: %s of container %s:\n", c.Host.Name, heading, c.Container.Name())
	for _, line := range lines[firstNew:] {
		w.Notef("  %s\n", line)
		shown[line] = true
	}
}

package health

import (
	"context"
	"slices"
	"strings"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/fleet"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
)

// containerFailure is the error for a container that has failed.
type containerFailure struct {
	container *Watched
	// phrase is, for example, "is unhealthy". logsCommand shows the log of the container's service.
	phrase, logsCommand string
}

// Error advises logsCommand only if the container still exists. A start-first update or a rollback removes it after the
// failure, and before the command prints its error.
func (f *containerFailure) Error() string {
	text := f.container.describe(f.phrase)
	if !slices.Contains(survey.ListIDs(f.container.Host.Containers), f.container.Container.ID) {
		return text
	}

	return text + "; see: " + f.logsCommand
}

// reportFailure prints a failed container's last log lines, and returns the command's error.
func (w *Watcher) reportFailure(ctx context.Context, c *Watched, phrase string) error {
	w.showLog(ctx, c)

	return &containerFailure{
		container:   c,
		phrase:      phrase,
		logsCommand: w.request.Command("logs", c.Container.Service(w.project.Name)),
	}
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
	inspectAll(ctx, containers) // a container that cannot be inspected is left out

	for _, c := range containers {
		if c.latest.State.ExitCode != 0 || c.latest.State.Health.Status == "unhealthy" {
			w.showLog(ctx, c)
		}
	}
}

// showLog prints a container's last log lines, if it has any that Docker can read. Each run of a container that restarts
// logs much the same, so it prints no line of such a container twice.
func (w *Watcher) showLog(ctx context.Context, c *Watched) {
	shown := w.shownLines[c.Container.ID]
	if shown == nil {
		shown = map[string]bool{}
		w.shownLines[c.Container.ID] = shown
	}

	var lines []string
	for line := range strings.Lines(w.fleet.ReadLogTail(ctx, c.Host, c.Container.ID)) {
		line = strings.TrimRight(line, "\r\n")
		if c.latest.RestartCount == 0 || !shown[line] {
			lines = append(lines, line)
		}
		shown[line] = true
	}
	if len(lines) == 0 {
		return
	}

	w.Notef("%s: the last output of container %s:\n", c.Host.Name, c.Container.Name())
	for _, line := range lines {
		w.Notef("  %s\n", line)
	}
}

package deploy

import (
	"context"
	"slices"
	"strings"
)

// containerFailure is the error for a container that has failed.
type containerFailure struct {
	container *watched
	// phrase is, for example, "is unhealthy". logsCommand shows the log of the container's service.
	phrase, logsCommand string
}

// Error advises logsCommand only if the container still exists. A start-first update or a rollback removes it after the
// failure, and before the command prints its error.
func (f *containerFailure) Error() string {
	text := f.container.describe(f.phrase)
	if !slices.Contains(listIDs(f.container.host.Containers), f.container.container.ID) {
		return text
	}

	return text + "; see: " + f.logsCommand
}

// reportFailure prints a failed container's last log lines, and returns the command's error.
func (w *watcher) reportFailure(ctx context.Context, c *watched, phrase string) error {
	w.showLog(ctx, c)

	return &containerFailure{
		container:   c,
		phrase:      phrase,
		logsCommand: w.request.Command("logs", c.container.Service(w.project.Name)),
	}
}

// explainCrash prints a container's log when the latest inspection is the first to show that Docker has restarted it.
// The wait goes on, because some programs crash until their database answers.
func (w *watcher) explainCrash(ctx context.Context, c *watched) {
	hasCrashed := c.latest.State.Status == "restarting" || (c.started && c.latest.RestartCount > 0)
	if !hasCrashed || w.shownLines[c.container.ID] != nil {
		return
	}

	w.notef("%s\n", c.describe("has exited, and Docker restarts it"))
	w.showLog(ctx, c)
}

// showFailedLogs prints the last log lines of the containers that may have made a run of Compose fail.
func (w *watcher) showFailedLogs(ctx context.Context, h *host, services []string) {
	containers := w.listContainers(h, services...)
	inspectAll(ctx, containers) // a container that cannot be inspected is left out

	for _, c := range containers {
		if c.latest.State.ExitCode != 0 || c.latest.State.Health.Status == "unhealthy" {
			w.showLog(ctx, c)
		}
	}
}

// showLog prints a container's last log lines, if it has any that Docker can read. Each run of a container that restarts
// logs much the same, so it prints no line of such a container twice.
func (w *watcher) showLog(ctx context.Context, c *watched) {
	shown := w.shownLines[c.container.ID]
	if shown == nil {
		shown = map[string]bool{}
		w.shownLines[c.container.ID] = shown
	}

	var lines []string
	for line := range strings.Lines(w.fleet.readLogTail(ctx, c.host, c.container.ID)) {
		line = strings.TrimRight(line, "\r\n")
		if c.latest.RestartCount == 0 || !shown[line] {
			lines = append(lines, line)
		}
		shown[line] = true
	}
	if len(lines) == 0 {
		return
	}

	w.notef("%s: the last output of container %s:\n", c.host.Name, c.container.Name())
	for _, line := range lines {
		w.notef("  %s\n", line)
	}
}

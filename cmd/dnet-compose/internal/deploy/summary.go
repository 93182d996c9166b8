package deploy

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

// markChanged notes that the command has changed a host, and which services that concerns.
func (e *executor) markChanged(h *host, services ...string) {
	if e.options.dryRun {
		return
	}

	if !slices.Contains(e.changedHosts, h.Name) {
		e.changedHosts = append(e.changedHosts, h.Name)
	}
	e.changedServices = sortUnique(append(e.changedServices, services...))
}

// hasUpdatedServices reports whether the command has changed a long-running service. Services that run to completion
// (jobs) do not count, because every "up" runs them again.
func (e *executor) hasUpdatedServices() bool {
	return slices.ContainsFunc(e.changedServices, func(name string) bool {
		return !e.project.placement.IsJob(name) && !e.watcher.hasCompleted(name)
	})
}

// summarize prints which hosts have changed or, if the command has failed with err, adds that to the error.
func (e *executor) summarize(err error) error {
	if err != nil {
		return fmt.Errorf("%w\nstopped; %s", err, e.describeHosts())
	}

	if e.options.dryRun { // or the summary would read as a forecast
		e.notef("this was a dry run, so none of the steps above was carried out\n")
	} else if e.options.verb == "up" {
		e.notef("updated %s in %.1f s\n", cmp.Or(strings.Join(e.changedServices, ", "), "no service"), time.Since(e.began).Seconds())
	}
	e.notef("%s\n", e.describeHosts())

	return nil
}

// describeHosts returns the command's last line. Scripts read it, so its form is fixed.
func (e *executor) describeHosts() string {
	var unchanged, leftOut []string
	for _, line := range e.fleet.listed {
		if e.fleet.findHost(line.Name) == nil {
			leftOut = append(leftOut, line.Name)
		} else if !slices.Contains(e.changedHosts, line.Name) {
			unchanged = append(unchanged, line.Name)
		}
	}

	summary := "changed: " + joinOrNone(e.changedHosts) + "; unchanged: " + joinOrNone(unchanged)
	if len(leftOut) > 0 {
		summary += "; left out: " + joinOrNone(leftOut)
	}

	return summary
}

func joinOrNone(names []string) string {
	return cmp.Or(strings.Join(names, ", "), "none")
}

// sortUnique returns the distinct names in order, in a new slice.
func sortUnique(names []string) []string {
	return slices.Compact(slices.Sorted(slices.Values(names)))
}

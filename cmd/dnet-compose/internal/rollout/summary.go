package rollout

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/fleet"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
)

// markChanged notes that the command has changed a host, and which services that concerns.
func (e *Executor) markChanged(h *fleet.Host, services ...string) {
	if e.Options.DryRun {
		return
	}

	lists.AddOnce(&e.changedHosts, h.Name)
	e.changedServices = lists.SortUnique(append(e.changedServices, services...))
}

// AddChangedHosts makes the summary cover the hosts that another executor has changed.
func (e *Executor) AddChangedHosts(other *Executor) {
	for _, name := range other.changedHosts {
		e.markChanged(e.Fleet.FindHost(name))
	}
}

// HasChanged reports whether the command has changed a service's containers or files.
func (e *Executor) HasChanged(service string) bool {
	return slices.Contains(e.changedServices, service)
}

// hasUpdatedServices reports whether the command has changed a long-running service. Services that run to completion
// (jobs) do not count, because every "up" runs them again.
func (e *Executor) hasUpdatedServices() bool {
	return slices.ContainsFunc(e.changedServices, func(name string) bool {
		return !e.Project.IsJob(name) && !e.watcher.HasCompleted(name)
	})
}

// Summarize prints which hosts have changed or, if the command has failed with err, adds that to the error.
func (e *Executor) Summarize(err error) error {
	if err != nil {
		return fmt.Errorf("%w\nstopped; %s", err, e.describeHosts())
	}

	if e.Options.DryRun { // or the summary would read as a forecast
		e.Notef("this was a dry run, so none of the steps above was carried out\n")
	} else if e.Options.Kind.ReplacesDefinitions() {
		e.Notef("updated %s in %.1f s\n", cmp.Or(strings.Join(e.changedServices, ", "), "no service"), time.Since(e.Began).Seconds())
	}
	e.Notef("%s\n", e.describeHosts())

	return nil
}

// describeHosts returns the command's last line. Scripts read it, so its form is fixed.
func (e *Executor) describeHosts() string {
	var unchanged, leftOut []string
	for _, line := range e.Fleet.Listed {
		if e.Fleet.FindHost(line.Name) == nil {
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

package deploy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/docker/libnetwork/client"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/placement"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
)

func (j *job) up(ctx context.Context) error {
	services, err := j.plan.Select(j.Args, !j.on("no-deps"))
	if err := cmp.Or(err, j.checkUpFlags(services)); err != nil {
		return err
	}
	steps, err := j.plan.Order(services)
	if err != nil {
		return err
	}
	if j.on("force-recreate") || j.on("renew-anon-volumes") || j.on("always-recreate-deps") {
		steps = placement.Split(steps, j.Args)
	}
	if err := j.surveyAll(ctx); err != nil {
		return err
	}
	report := j.plan.CheckStart(j.found, services, j.Flags["leave-data"])
	if err := j.validate(ctx, report, services); err != nil {
		return err
	}
	if err := j.consent(ctx, report); err != nil {
		return err
	}
	if j.DryRun && len(report.Bridges) > 0 { // Compose cannot show what follows the removal of the bridges
		for _, step := range steps {
			j.Notef("%s: would start %s\n", step.Host, strings.Join(step.Services, " "))
		}
		return nil
	}
	if len(report.Questions) > 0 { // the yes was for ours, and Compose's question is whether to delete a volume
		delete(j.Flags, "yes")
	}
	return j.conclude(j.rollOut(ctx, report, services, steps))
}

// validate has Compose load the project, if containers are to stop before its first up. An env_file may be missing, for example.
func (j *job) validate(ctx context.Context, report *placement.Report, services []string) error {
	if len(report.Bridges) == 0 && !slices.ContainsFunc(j.hosts, func(h *host) bool { return len(j.moved(h, services)) > 0 }) {
		return nil
	}
	cmd, err := j.command(ctx, j.hosts[0], "config", []string{"--quiet"}, services)
	if err == nil {
		cmd.Stdout = nil
		_, err = output(cmd)
	}
	return cnm.Wrap("docker compose config", err)
}

// checkUpFlags refuses what Compose would refuse only after the project has been taken down.
func (j *job) checkUpFlags(services []string) error {
	invalid := func(format string, args ...any) error { return cnm.E("", cnm.Invalid, fmt.Errorf(format, args...)) }
	for _, scale := range j.Flags["scale"] {
		name, count, _ := strings.Cut(scale, "=")
		if _, err := strconv.ParseUint(count, 10, 16); err != nil || !slices.Contains(services, name) {
			return invalid("--scale %q: want SERVICE=NUMBER, for a service that the command starts", scale)
		}
	}
	if _, err := strconv.Atoi(cmp.Or(j.value("timeout"), "0")); err != nil {
		return invalid("--timeout %q: want seconds", j.value("timeout"))
	}
	if !slices.Contains([]string{"", "always", "missing", "never", "build", "if_not_present"}, j.value("pull")) {
		return invalid("--pull %q: want always, missing or never", j.value("pull"))
	}
	for one, other := range map[string]string{"build": "no-build", "force-recreate": "no-recreate", "always-recreate-deps": "no-recreate", "renew-anon-volumes": "no-recreate"} {
		if j.on(one) && j.on(other) {
			return invalid("the flags %s and %s exclude each other", one, other)
		}
	}
	return j.plan.CheckNames(j.Flags["leave-data"]...)
}

// conclude says which hosts have changed.
func (j *job) conclude(err error) error {
	var others []string
	for _, h := range j.hosts {
		if !slices.Contains(j.changed, h.Name) {
			others = append(others, h.Name)
		}
	}
	summary := "changed: " + cmp.Or(strings.Join(j.changed, ", "), "none") + "; unchanged: " + cmp.Or(strings.Join(others, ", "), "none")
	if err != nil {
		return fmt.Errorf("%w\nstopped; %s", err, summary)
	}
	j.Notef("%s\n", summary)
	return nil
}

func (j *job) markChanged(h *host) {
	if !j.DryRun && !slices.Contains(j.changed, h.Name) {
		j.changed = append(j.changed, h.Name)
	}
}

func (j *job) rollOut(ctx context.Context, report *placement.Report, services []string, steps []placement.Step) error {
	if err := j.prepare(ctx, report); err != nil {
		return err
	}
	// A service with one host leaves the others first: it must never run twice, and needs its ports back. Replicas leave last.
	if err := j.removeMoved(ctx, slices.DeleteFunc(slices.Clone(services), j.plan.Replicated)); err != nil {
		return err
	}
	for _, step := range steps {
		if err := j.take(ctx, step, "up", j.upFlags(step)); err != nil {
			return err
		}
	}
	if err := j.removeMoved(ctx, services); err != nil {
		return err
	}
	if err := j.clearIdleHosts(ctx); err != nil {
		return err
	}
	return j.reportServices(ctx, services)
}

// upFlags returns the flags for a step. It names its services, so Compose cannot tell which of them are only dependencies.
func (j *job) upFlags(step placement.Step) []string {
	flags, except := []string{"--detach", "--no-deps"}, []string{"detach", "no-deps", "scale", "always-recreate-deps"}
	switch {
	case len(j.Args) == 0 || slices.Contains(j.Args, step.Services[0]):
	case j.on("always-recreate-deps"):
		flags = append(flags, "--force-recreate")
	default:
		except = append(except, "force-recreate", "renew-anon-volumes")
	}
	for _, scale := range j.Flags["scale"] { // on another host it would override the placement
		if name, _, _ := strings.Cut(scale, "="); slices.Contains(step.Services, name) {
			flags = append(flags, "--scale="+scale)
		}
	}
	if j.on("yes") {
		flags = append(flags, "-y")
	}
	return append(flags, passOn(j.Flags, except...)...)
}

// buildAhead builds the images of a host's services that must not start yet. It returns the services of other hosts, which up
// builds without starting them.
func (j *job) buildAhead(ctx context.Context, h *host, builders []string) (absent []string, err error) {
	for _, name := range builders {
		switch {
		case !j.plan.Runs(h.Name, name):
			absent = append(absent, name)
		case j.on("build") || (!j.on("no-build") && len(j.present(h, []string{name})) == 0):
			err = errors.Join(err, j.compose(ctx, h, "build", nil, []string{name}))
		}
	}
	return absent, err
}

// prepare does what a report has found necessary before Compose creates containers.
func (j *job) prepare(ctx context.Context, report *placement.Report) error {
	if j.DryRun {
		return nil
	}
	for _, h := range j.hosts {
		if paths := report.Directories[h.Name]; len(paths) > 0 {
			if _, err := output(h.shell(ctx, createScript, paths...)); err != nil {
				return fmt.Errorf("%s: create the source of a bind mount: %w", h.Name, err)
			}
		}
	}
	for _, h := range j.hosts {
		if err := j.leaveBridges(ctx, h, report.Bridges[h.Name]); err != nil {
			return err
		}
	}
	j.leaveOverride()
	existing, err := j.Daemon.Networks(ctx, client.NetworkFilter{})
	for _, create := range j.plan.FixedNetworks() {
		if err == nil && !slices.ContainsFunc(existing, func(n httpapi.Network) bool { return n.Name == create.Name }) {
			if _, err = j.Daemon.CreateNetwork(ctx, create); err == nil {
				j.spread(ctx)
			}
		}
	}
	return err
}

// leaveBridges stops the project on a host and removes its bridges. Unlike down, it keeps the containers, so that Compose passes
// their anonymous volumes on to the new ones.
func (j *job) leaveBridges(ctx context.Context, h *host, bridges []placement.Network) error {
	if len(bridges) == 0 {
		return nil
	}
	j.markChanged(h)
	if services := j.present(h, j.plan.All()); len(services) > 0 {
		if err := j.compose(ctx, h, "stop", j.timeout(), services); err != nil {
			return err
		}
	}
	for _, n := range bridges {
		if err := h.removeNetwork(ctx, n); err != nil {
			return err
		}
	}
	return h.refresh(ctx)
}

func (h *host) removeNetwork(ctx context.Context, n placement.Network) error {
	_, err := h.api.call(ctx, http.MethodDelete, "/networks/"+url.PathEscape(n.ID))
	return cnm.Wrap(h.Name+": remove network "+n.Name, err)
}

// timeout returns the user's flag --timeout, if any.
func (j *job) timeout() []string { return passOn(map[string][]string{"timeout": j.Flags["timeout"]}) }

// present returns those of the services that have containers on a host.
func (j *job) present(h *host, services []string) []string {
	there := h.Services(j.project.Name)
	return slices.DeleteFunc(slices.Clone(services), func(name string) bool { return !slices.Contains(there, name) })
}

// moved returns those of the services that have containers on a host, and no longer belong there.
func (j *job) moved(h *host, services []string) []string {
	return slices.DeleteFunc(j.present(h, services), func(name string) bool { return j.plan.Runs(h.Name, name) })
}

func (j *job) removeMoved(ctx context.Context, services []string) error {
	for _, h := range slices.Backward(j.hosts) {
		moved := j.moved(h, services)
		if len(moved) == 0 {
			continue
		}
		j.markChanged(h)
		err := j.compose(ctx, h, "stop", j.timeout(), moved)
		if err == nil {
			err = j.compose(ctx, h, "rm", []string{"--force"}, moved)
		}
		if err := cmp.Or(err, h.refreshContainers(ctx)); err != nil {
			return err
		}
		j.spread(ctx)
	}
	return nil
}

// clearIdleHosts clears the hosts that have no service, since no step goes there. Their lines can then be deleted.
func (j *job) clearIdleHosts(ctx context.Context) error {
	for _, h := range j.hosts {
		left := h.Services(j.project.Name)
		hasNetworks := slices.ContainsFunc(h.Networks, j.ownsNetwork)
		switch {
		case len(j.plan.Share(h.Name, j.plan.All())) > 0 || len(j.Args) > 0 || (len(left) == 0 && !hasNetworks):
		case len(j.present(h, j.plan.All())) > 0 || (len(left) > 0 && !j.on("remove-orphans")):
			j.Notef("warning: %s still has containers of %s; --remove-orphans or their profile removes them\n", h.Name, strings.Join(left, ", "))
		default:
			j.markChanged(h)
			if err := j.compose(ctx, h, "down", append(j.timeout(), "--remove-orphans="+strconv.FormatBool(len(left) > 0)), nil); err != nil {
				return err
			}
		}
	}
	return nil
}

func (j *job) ownsNetwork(n placement.Network) bool {
	return n.Labels[placement.LabelProject] == j.project.Name
}

// declared returns the dnet services that the labels of some of the project's services declare.
func (j *job) declared(ctx context.Context, services []string) ([]httpapi.BalancedService, error) {
	all, err := j.Daemon.BalancedServices(ctx, "")
	return slices.DeleteFunc(all, func(s httpapi.BalancedService) bool {
		return !slices.ContainsFunc(services, func(name string) bool { return j.plan.Declares(name, s.Name, s.Network) })
	}), err
}

// reportServices fails if another service holds one of the published ports, as Docker would.
func (j *job) reportServices(ctx context.Context, services []string) error {
	declared, err := j.declared(ctx, services)
	for _, s := range declared {
		for _, warning := range s.Warnings {
			err = errors.Join(err, cnm.E("", cnm.Forbidden, errors.New(warning)))
		}
	}
	return err
}

package deploy

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"syscall"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/placement"
	"github.com/docker/libnetwork/internal/cnm"
)

// exitStatus is that of the user's command, which has printed its own errors.
type exitStatus int

// Error implements error.
func (s exitStatus) Error() string { return fmt.Sprintf("exit status %d", int(s)) }

// begin selects the services of the command line, and finds their containers. Hosts that do not answer are left out.
func (j *job) begin(ctx context.Context, dependencies bool) ([]string, error) {
	services, err := j.plan.Select(j.Args, dependencies)
	if err != nil {
		return nil, err
	}
	return services, j.survey(ctx, false)
}

func (j *job) pull(ctx context.Context) error {
	services, err := j.begin(ctx, j.on("include-deps"))
	if err != nil {
		return err
	}
	for _, h := range j.hosts {
		if share := j.plan.Share(h.Name, services); len(share) > 0 {
			err = errors.Join(err, j.compose(ctx, h, "pull", passOn(j.Flags, "include-deps"), share))
		}
	}
	return errors.Join(err, j.silent)
}

func (j *job) stop(ctx context.Context) error {
	services, err := j.begin(ctx, false)
	if err != nil {
		return err
	}
	for _, name := range j.plan.Backwards() {
		if h := j.host(name); h != nil && len(j.present(h, services)) > 0 {
			err = errors.Join(err, j.compose(ctx, h, "stop", passOn(j.Flags), j.present(h, services)))
		}
	}
	return errors.Join(err, j.silent)
}

// start implements start and restart.
func (j *job) start(ctx context.Context) error {
	services, err := j.begin(ctx, j.Verb == "start")
	if err != nil {
		return err
	}
	flags := passOn(j.Flags, "no-deps")
	if j.Verb == "restart" {
		flags = append(flags, "--no-deps")
		if !j.on("no-deps") {
			services = j.plan.WithRestarted(services)
		}
	}
	steps, err := j.plan.Order(services)
	if err != nil {
		return err
	}
	err = cnm.E("", cnm.NotFound, errors.New("these services have no containers on their hosts; create them: dnet compose up"))
	for _, step := range steps {
		h := j.host(step.Host)
		if h == nil || len(j.present(h, step.Services)) == 0 {
			continue
		}
		step.Services = j.present(h, step.Services)
		if err = j.take(ctx, step, j.Verb, flags); err != nil {
			return j.conclude(errors.Join(j.silent, err))
		}
	}
	if err == nil {
		err = j.conclude(nil)
	}
	return errors.Join(j.silent, err)
}

// choose returns this host if it is fit, or else the first that is, or nil.
func (j *job) choose(fit func(*host) bool) (out *host) {
	for _, h := range j.hosts {
		if fit(h) && (out == nil || h.Name == j.here) {
			out = h
		}
	}
	return out
}

func (j *job) exec(ctx context.Context) error {
	service := j.Args[0]
	if err := j.plan.CheckNames(service); err != nil {
		return err
	}
	if err := j.survey(ctx, false); err != nil {
		return err
	}
	h := j.choose(func(h *host) bool {
		return slices.ContainsFunc(h.Containers, func(c placement.Container) bool { return c.Service(j.project.Name) == service && c.State == "running" })
	})
	if h == nil {
		return errors.Join(j.silent, cnm.E("", cnm.NotFound, fmt.Errorf("service %q has no running container; see: dnet compose ps --all", service)))
	}
	return j.attach(ctx, h, passOn(j.Flags))
}

// run starts a service's dependencies on their own hosts, and then a one-off container on one of its own.
func (j *job) run(ctx context.Context) error {
	service := j.Args[0]
	services, err := j.plan.Select(j.Args[:1], !j.on("no-deps"))
	if err != nil {
		return err
	}
	dependencies := slices.DeleteFunc(slices.Clone(services), func(name string) bool { return name == service })
	steps, err := j.plan.Order(dependencies)
	if err == nil {
		err = j.survey(ctx, true)
	}
	if err != nil {
		return err
	}
	// A silent host may have a dependency that has moved since.
	h := j.choose(func(h *host) bool { return j.plan.Runs(h.Name, service) })
	if h == nil || (j.silent != nil && len(steps) > 0) {
		return fmt.Errorf("%w\nwith --no-deps, one host of the service is enough", j.silent)
	}
	report := j.plan.CheckStart(j.found, services, nil)
	if err := report.Err(); err != nil {
		return err
	}
	if len(report.Bridges) > 0 || slices.ContainsFunc(j.hosts, func(h *host) bool { return len(j.moved(h, dependencies)) > 0 }) {
		return cnm.E("", cnm.Forbidden, errors.New("the project does not run as compose.hosts says; first run: dnet compose up"))
	}
	if err := j.prepare(ctx, report); err != nil {
		return err
	}
	for _, step := range steps {
		if err := j.take(ctx, step, "up", []string{"--detach", "--no-deps", "--no-recreate"}); err != nil {
			return err
		}
	}
	return j.attach(ctx, h, append(passOn(j.Flags, "no-deps"), "--no-deps"))
}

// attach gives the user's command the standard streams, and returns its exit status.
func (j *job) attach(ctx context.Context, h *host, flags []string) error {
	cmd, err := j.command(ctx, h, j.Verb, flags, j.Args)
	if err != nil {
		return err
	}
	cmd.Stdin = j.Stdin
	err = cmd.Run()
	exit, is := errors.AsType[*exec.ExitError](err)
	if !is {
		return err
	}
	if status, known := exit.Sys().(syscall.WaitStatus); known && status.Signaled() {
		return exitStatus(128 + int(status.Signal()))
	}
	return exitStatus(exit.ExitCode())
}

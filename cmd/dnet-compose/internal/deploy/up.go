package deploy

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/term"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/placement"
	"github.com/docker/libnetwork/internal/cnm"
)

func (j *job) up(ctx context.Context) error {
	services, err := j.plan.Select(j.Args, !j.on("no-deps"))
	if err := cmp.Or(err, j.checkUpFlags(services)); err != nil {
		return err
	}
	request := j.request(services)
	if request.Policies, err = j.project.Policies(); err != nil {
		return err
	}
	if err := j.survey(ctx, scope{lock: true, cluster: true, images: services, files: services, validate: services}); err != nil {
		return err
	}
	report := j.plan.Up(j.found, request)
	if err := j.consent(ctx, report); err != nil {
		return err
	}
	err = j.conclude(j.execute(ctx, report))
	if err != nil && j.leftBridge {
		return fmt.Errorf("%w\nto go on, correct that and run the command again; to go back to Docker's bridge, run:\n%s", err, placement.Numbered(report.WayBack))
	}
	return err
}

// request converts the command's flags and arguments into the planner's input.
func (j *job) request(services []string) placement.Request {
	selectors := map[string][]string{"file": j.Files, "env-file": j.Project.EnvFiles, "profile": j.Project.Profiles}
	for name, value := range map[string]string{"project-name": j.Project.ProjectName, "project-directory": j.Directory} {
		if value != "" {
			selectors[name] = []string{value}
		}
	}
	named := j.Args
	if j.Verb == "run" {
		named = named[:1]
	}
	return placement.Request{
		Named: named, Services: services, Selectors: passOn(selectors), LeaveData: j.Flags["leave-data"], Without: j.Flags["without"],
		Pull: j.value("pull"), Build: j.on("build"), NoBuild: j.on("no-build"), LocalImages: j.on("local-images"),
		Recreate:      j.on("force-recreate") || j.on("renew-anon-volumes") || j.on("always-recreate-deps"),
		RemoveOrphans: j.on("remove-orphans"), NoStart: j.on("no-start"), NoWait: j.value("wait") == "false",
		Terminal: j.Stdin != nil && term.IsTerminal(int(j.Stdin.Fd())),
	}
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
	if j.on("local-images") && j.value("pull") == "always" {
		return invalid("the flags local-images and pull=always exclude each other")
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
	var absent []string
	for _, line := range j.plan.Hosts {
		if j.host(line.Name) == nil {
			absent = append(absent, line.Name)
		}
	}
	if len(absent) > 0 {
		summary += "; left out: " + strings.Join(absent, ", ")
	}
	if err != nil {
		return fmt.Errorf("%w\nstopped; %s", err, summary)
	}
	if j.DryRun { // or the summary would read as a forecast
		j.Notef("this was a dry run, so none of the steps above was carried out\n")
	}
	j.Notef("%s\n", summary)
	return nil
}

func (j *job) markChanged(h *host) {
	if !j.DryRun && !slices.Contains(j.changed, h.Name) {
		j.changed = append(j.changed, h.Name)
	}
}

// upFlags returns the flags of "docker compose up" for a step. A step names all its services explicitly, so Compose cannot tell which are
// only dependencies, and the flags for recreating are adjusted here. Building and pulling are off, because earlier actions have provided the
// images. --yes is never passed on: Compose's only question is whether to delete a volume.
func (j *job) upFlags(step placement.Step) []string {
	flags := []string{"--detach", "--no-deps", "--no-build", "--pull=never"}
	except := []string{"detach", "no-deps", "scale", "always-recreate-deps", "build", "no-build", "pull", "quiet-build", "quiet-pull"}
	switch {
	case j.Verb == "run":
		return append(flags, "--no-recreate")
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
	return append(flags, passOn(j.Flags, except...)...)
}

// timeout returns the user's flag --timeout, if any.
func (j *job) timeout() []string { return passOn(map[string][]string{"timeout": j.Flags["timeout"]}) }

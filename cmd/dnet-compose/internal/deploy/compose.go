package deploy

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/placement"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/versions"
	"github.com/docker/libnetwork/cmd/internal/command"
	"github.com/docker/libnetwork/internal/cnm"
)

// These stand in for the path of an override, the generated Compose file that adapts the project to one host.
const (
	noOverride        = ""
	overrideFromStdin = "-"
)

// composeRunner runs Docker Compose on the project.
type composeRunner struct {
	*console
	programs programs
	project  *project
	// scratch is a private directory for the overrides.
	scratch string

	profiles []string
	// global holds the user's other flags before the verb.
	global []string
	dryRun bool
	// version is that of Docker Compose, once checkVersion has run.
	version string
	// progress gets the standard output of run.
	progress *os.File
	signals  *interruption
}

// buildArguments returns the arguments of docker for a verb of Compose. override is the path of one more Compose file.
// All files are named explicitly, so that Compose does not load the override that is saved in the project's directory.
func (r *composeRunner) buildArguments(override, verb string, flags, operands []string) []string {
	selectors := command.ComposeFlags{
		"project-name":      {r.project.Name},
		"project-directory": {r.project.WorkingDir},
		"file":              r.project.Files,
		"env-file":          r.project.EnvFiles,
		"profile":           r.profiles,
	}
	if verb == "build" { // a build reads its secrets on this machine
		selectors["file"] = r.project.withUserFiles().Files
	}
	if override != noOverride {
		selectors["file"] = slices.Concat(selectors["file"], []string{override})
	}
	if r.dryRun && verb != "config" { // config changes nothing, and a dry run needs its output too
		selectors["dry-run"] = []string{"true"}
	}

	return slices.Concat([]string{"compose"}, formatFlags(selectors), r.global, []string{verb}, flags, []string{"--"}, operands)
}

// prepareCall writes a host's override, and returns a call of Docker Compose that uses it. The call has no standard
// input, so nobody can answer "yes" if Compose offers to delete a volume.
func (r *composeRunner) prepareCall(h *host, verb string, flags, operands []string) (dockerCall, error) {
	text, err := r.project.placement.Override(h.listedName())
	if err != nil {
		return dockerCall{}, err
	}

	override := filepath.Join(r.scratch, fmt.Sprint(h.index, ".yaml"))
	if err := os.WriteFile(override, text, 0o600); err != nil {
		return dockerCall{}, err
	}

	return dockerCall{
		args:   r.buildArguments(override, verb, flags, operands),
		stdout: r.stdout,
		stderr: r.stderr,
		builds: verb == "build",
	}, nil
}

// run runs Docker Compose for a host, under a heading.
func (r *composeRunner) run(ctx context.Context, h *host, verb string, flags, services []string) error {
	r.printHeading(h, verb, services)

	return r.runWithoutHeading(ctx, h, verb, flags, services)
}

// printHeading prints a line such as "host1: stop db web".
func (r *composeRunner) printHeading(h *host, verb string, services []string) {
	r.notef("%s: %s\n", h.Name, strings.Join(append([]string{verb}, services...), " "))
}

// runWithoutHeading runs Docker Compose for a host. A verb that may change containers is shielded from Ctrl-C and from
// a closed output, so that it is not cut off halfway.
func (r *composeRunner) runWithoutHeading(ctx context.Context, h *host, verb string, flags, services []string) error {
	call, err := r.prepareCall(h, verb, flags, services)
	if err != nil {
		return err
	}
	call.stdout = r.progress

	if verb != "build" && verb != "pull" { // these change no container, and may ask for a passphrase
		call.shielded = true
		call.stdout = r.signals.shieldOutput(r.progress)
		call.stderr = r.project.filterWarnings(r.signals.shieldOutput(r.stderr))
	}

	return r.runCall(ctx, h, verb, call)
}

// runWithHostPrefix is runWithoutHeading for a verb that changes containers on several hosts at once. It prints Compose's
// output at the end, with the host's name, because the progress displays would overwrite each other.
func (r *composeRunner) runWithHostPrefix(ctx context.Context, h *host, verb string, flags, services []string) error {
	call, err := r.prepareCall(h, verb, flags, services)
	if err != nil {
		return err
	}

	var output strings.Builder
	call.stdout = &output
	call.stderr = &output
	call.shielded = true

	err = r.runCall(ctx, h, verb, call)
	for line := range strings.Lines(output.String()) {
		r.notef("%s: %s\n", h.Name, strings.TrimSpace(line))
	}

	return err
}

func (r *composeRunner) runCall(ctx context.Context, h *host, verb string, call dockerCall) error {
	if err := r.programs.docker(ctx, h, call); err != nil {
		// If ctx has ended, report why, instead of the error that this has caused.
		return fmt.Errorf("%s: docker compose %s: %w", h.Name, verb, cmp.Or(context.Cause(ctx), err))
	}

	return nil
}

// readOutput runs Docker's client for a host, or for none if h is nil, and returns its standard output without the
// final line break.
func (r *composeRunner) readOutput(ctx context.Context, h *host, call dockerCall) (string, error) {
	var stdout, stderr strings.Builder
	call.stdout = &stdout
	call.stderr = &stderr

	err := r.programs.docker(ctx, h, call)

	return strings.TrimSuffix(stdout.String(), "\n"), preferPrintedError(err, stderr.String())
}

// checkVersion returns an error if Docker Compose is missing or too old.
func (r *composeRunner) checkVersion(ctx context.Context) error {
	number, err := r.readOutput(ctx, nil, dockerCall{args: []string{"compose", "version", "--short"}})
	if err != nil {
		err = fmt.Errorf("docker compose does not run: %w; install Docker's client and its Compose plugin", err)
		return cnm.E("", cnm.Unavailable, err)
	}

	r.version = number

	// Some builds report "dev" instead of a number. Such a build is new enough if it accepts driver_opts, the newest
	// key that overrides use.
	if !strings.Contains(number, ".") {
		probe := dockerCall{
			args:  []string{"compose", "--project-name=probe", "--file=-", "config", "--quiet"},
			stdin: strings.NewReader("services: {a: {image: a, networks: {default: {driver_opts: {holder: a}}}}}"),
		}
		if _, err := r.readOutput(ctx, nil, probe); err == nil {
			return nil
		}
	}

	return placement.CheckCompose(number)
}

// render has Compose load some services, and returns them with all variables and environment files resolved.
func (r *composeRunner) render(ctx context.Context, services []string) (model versions.Model, _ error) {
	if len(services) == 0 { // Compose would take an empty list for all services
		return model, nil
	}

	printed, err := r.readOutput(ctx, nil, r.callForConfig([]string{"--format=json"}, services))
	if err != nil {
		return model, cnm.Wrap("docker compose config", err)
	}
	err = json.Unmarshal([]byte(printed), &model)
	model.Variables = r.project.Environment

	return model, cnm.Wrap("docker compose config", err)
}

// readHashes sets each host's Hashes to Compose's checksums of the services' settings. The plan compares them with the
// containers' labels to predict which are recreated. Errors are ignored: without hashes, the plan only says that a
// host's containers may be recreated. Hosts with the same override share one run of Compose.
func (r *composeRunner) readHashes(ctx context.Context, hosts []*host, services []string) {
	hostsByOverride := map[string][]*host{}
	for _, h := range hosts {
		if len(r.project.containersOn(h, services...)) == 0 {
			continue
		}
		if override, err := r.project.placement.HashOverride(&h.Facts, services); err == nil {
			hostsByOverride[string(override)] = append(hostsByOverride[string(override)], h)
		}
	}

	forEach(slices.Collect(maps.Keys(hostsByOverride)), runtime.NumCPU(), func(_ int, override string) error {
		// This override may hold secrets, so it is not written to a file.
		args := r.buildArguments(overrideFromStdin, "config", []string{"--hash=*"}, nil)
		printed, err := r.readOutput(ctx, nil, dockerCall{args: args, stdin: strings.NewReader(override)})
		if err != nil {
			return err
		}

		hashes := map[string]string{}
		for line := range strings.Lines(printed) {
			service, hash, _ := strings.Cut(strings.TrimSpace(line), " ")
			hashes[service] = hash
		}
		for _, h := range hostsByOverride[override] {
			h.Hashes = hashes
		}
		return nil
	})
}

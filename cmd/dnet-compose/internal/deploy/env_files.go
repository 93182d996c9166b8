package deploy

import (
	"context"
	"os"
	"path/filepath"
	"slices"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
)

// Compose's --env-file serves only the variables in the Compose file. This file makes a target's env file count in the key env_file
// too, where .env would bring a developer's settings, or another target's secrets.

// replaceEnvFiles returns the project with its target's env files in the place of the default .env.
func (p *source) replaceEnvFiles(ctx context.Context, scratch string) (*source, error) {
	path, err := p.writeEnvReplacement(scratch)
	if path == "" || err != nil {
		return p, err
	}

	replaced, err := p.loadWith(ctx, path)
	if err != nil {
		return nil, err
	}

	replaced.placed = replaced.placed.WithFiles(p.Files, p.placed.Separator == "_")
	replaced.written = p.Project
	replaced.beforeEnvReplacement = p.placed

	return replaced, nil
}

// writeEnvReplacement returns the path of a new Compose file that replaces the default .env, or "" if no service needs that.
func (p *source) writeEnvReplacement(scratch string) (string, error) {
	replacement := p.selection.ChooseEnvReplacement(p.Project)
	if len(p.placed.ListEnvReplaced(replacement)) == 0 {
		return "", nil
	}

	text, err := p.placed.EncodeEnvReplacement(replacement)
	if err != nil {
		return "", err
	}
	path := filepath.Join(scratch, "env-files.yaml")

	return path, os.WriteFile(path, text, 0o600)
}

// listEnvReplaced returns the services that get the target's env files in the place of the default .env.
func (p *source) listEnvReplaced() []string {
	if p.beforeEnvReplacement == nil {
		return nil
	}

	return p.beforeEnvReplacement.ListEnvReplaced(p.selection.ChooseEnvReplacement(p.findWritten()))
}

// checkEnvFiles refuses a service the env file of another target.
func (j *job) checkEnvFiles(found survey.Survey, request plan.Request) (checked plan.Plan) {
	if request.Kind == plan.Restore || !j.project.HasFiles() {
		return checked
	}
	written := j.source.findWritten()

	for _, service := range request.Services {
		files := j.project.Services[service].EnvFiles
		keepsDotenv := j.project.HasServiceOption(service, project.OptKeepDotenv)
		isDotenv := func(file types.EnvFile) bool { return filepath.Base(file.Path) == ".env" }
		if keepsDotenv && !slices.ContainsFunc(files, isDotenv) {
			checked.Refuse("service %q has no env_file .env; remove %s from %s", service, project.OptKeepDotenv, j.project.FileName())
		}

		for _, file := range files {
			if owner := j.source.selection.FindEnvOwner(written, file.Path); owner != "" && (!keepsDotenv || !isDotenv(file)) {
				checked.Refuse("service %q has the env_file %s, which %s names for another environment; "+
					"write env_file: .env, which dnet replaces with each environment's own env file", service, filepath.Base(file.Path), owner)
			}
		}
	}
	if request.Kind == plan.Deploy {
		checked.Include(j.checkEnvReplacement(found, request))
	}

	return checked
}

// checkEnvReplacement notes the services that get the target's env files, and refuses that once where it changes running containers.
func (j *job) checkEnvReplacement(found survey.Survey, request plan.Request) (checked plan.Plan) {
	replaced := lists.Intersect(request.Services, j.source.listEnvReplaced())
	for _, service := range replaced {
		isFirstTime := found.Record == nil || !slices.Contains(found.Record.EnvReplaced, service)
		if !isFirstTime || request.ForcesRecreation(service) || request.NoRecreate || !found.RunsAnywhere(j.project, service) {
			continue
		}

		if names := j.listReplacedVariables(found, service); len(names) > 0 {
			advised := request
			advised.Named = []string{service}
			checked.Refuse("service %q runs with the variables of .env, but would now get those of this environment's env file, which changes: %s\n"+
				"to recreate it with those, run: %s\nto keep .env, add to %s: service %[1]s: %[5]s",
				service, lists.Join(names), advised.UpCommandWith("--force-recreate"), j.project.FileName(), project.OptKeepDotenv)
		}
	}
	if len(replaced) > 0 {
		own := lists.Map(j.source.selection.ChooseEnvReplacement(j.source.findWritten()).Own, filepath.Base)
		checked.Note("note: %s takes the place of .env in the env_file of %s", lists.Join(own), lists.Join(replaced))
	}

	return checked
}

// listReplacedVariables returns the variables from env files in which a service's next containers differ from its present ones.
// Without a recorded version, it takes those to have this checkout's .env.
func (j *job) listReplacedVariables(found survey.Survey, service string) []string {
	before := j.source.beforeEnvReplacement.EnvironmentOf(service).ToMapping()
	if deployed := found.Record.Of(service).Current; deployed != nil && deployed.Definition != nil {
		before = deployed.Definition.Environment()
	}
	after := j.project.EnvironmentOf(service).ToMapping()

	return lists.Filter(lists.SortUnique(slices.Concat(lists.SortedKeys(before), lists.SortedKeys(after))), func(name string) bool {
		_, isInComposeFile := j.project.Services[service].Environment[name]
		was, wasSet := before[name]
		is, isSet := after[name]

		return !isInComposeFile && (was != is || wasSet != isSet)
	})
}

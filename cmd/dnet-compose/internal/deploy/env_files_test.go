package deploy

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"testing"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plantest"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/projecttest"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/surveytest"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/versions"
	"github.com/docker/libnetwork/cmd/internal/command"
)

// loadWithEnvFiles loads a checkout with two targets, in which some files are replaced.
func loadWithEnvFiles(t *testing.T, target string, replaced map[string]string) *job {
	files := map[string]string{
		"compose.yaml":          "services: {web: {image: x, env_file: .env}}",
		"compose.hosts":         "a\nproject: name app\nproject: env-file .env.production\nproject: directory /srv/app\n",
		"compose.staging.hosts": "a\nproject: name staging\nproject: env-file .env.staging\nproject: directory /srv/staging\n",
		".env":                  "DEBUG=true\nZONE=UTC",
		".env.production":       "KEY=live\nZONE=UTC",
		".env.staging":          "KEY=test",
	}
	maps.Copy(files, replaced)

	t.Chdir(t.TempDir())
	for name, text := range files {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}

	finder := projectFinder{call: command.ComposeCall{Verb: "up", Target: target}, scratch: t.TempDir(), loadFiles: loadProject}
	loaded, err := finder.find(t.Context())
	if err != nil {
		t.Fatal(err)
	}

	return &job{source: loaded, project: loaded.placed}
}

func TestTargetsEnvFileReplacesTheDefault(t *testing.T) {
	const hosts = "a\nproject: name app\n"

	for name, c := range map[string]struct {
		target string
		files  map[string]string
		want   string
	}{
		"production":   {want: "map[KEY:live ZONE:UTC]"},
		"staging":      {target: "staging", want: "map[KEY:test]"},
		"in place":     {files: map[string]string{"compose.hosts": hosts + "project: env-file .env.staging"}, want: "map[KEY:test]"},
		"no line":      {files: map[string]string{"compose.hosts": hosts}, want: "map[DEBUG:true ZONE:UTC]"},
		"the opt-out":  {files: map[string]string{"compose.hosts": hosts + "project: env-file .env.staging\nservice web: keep-dotenv"}, want: "map[DEBUG:true ZONE:UTC]"},
		"two layers":   {files: map[string]string{"compose.hosts": hosts + "project: env-file .env\nproject: env-file .env.staging"}, want: "map[DEBUG:true KEY:test ZONE:UTC]"},
		"among others": {files: map[string]string{"compose.yaml": "services: {web: {image: x, env_file: [./.env, {path: none, required: false}, .env.production]}}"}, want: "map[KEY:live ZONE:UTC]"},
	} {
		t.Run(name, func(t *testing.T) {
			j := loadWithEnvFiles(t, c.target, c.files)
			projecttest.Prints(t, "the variables", j.project.EnvironmentOf("web").ToMapping(), c.want)
			projecttest.Prints(t, "the user's files", len(j.project.UserFiles()), "1")
		})
	}
}

func TestEnvFileOfAnotherTargetIsRefused(t *testing.T) {
	files := map[string]string{"compose.yaml": "services: {web: {image: x, env_file: .env.production}}"}
	request := plan.Request{Services: []string{"web"}}

	checked := loadWithEnvFiles(t, "staging", files).checkEnvFiles(surveytest.NewSite().Survey, request)
	projecttest.Contains(t, "staging", fmt.Sprint(checked.Err()), "has the env_file .env.production, which compose.hosts names")

	checked = loadWithEnvFiles(t, "", files).checkEnvFiles(surveytest.NewSite().Survey, request)
	projecttest.Prints(t, "production", checked.Err(), "<nil>")
}

func TestRunningServiceKeepsItsVariablesUntilTheUserChooses(t *testing.T) {
	j := loadWithEnvFiles(t, "", nil)
	s := surveytest.NewSite()
	request := plan.Request{Services: []string{"web"}}
	wantNoRefusal := func(what string, request plan.Request) {
		checked := j.checkEnvFiles(s.Survey, request)
		projecttest.Prints(t, what, fmt.Sprint(checked.Err(), checked.Notes), "<nil> [note: .env.production takes the place of .env in the env_file of web]")
	}

	wantNoRefusal("a first deployment", request)

	surveytest.StartContainer(s.A, "web")
	projecttest.Contains(t, "a running service", plantest.Describe(j.checkEnvFiles(s.Survey, request)),
		"which changes: DEBUG, KEY\n", "dnet compose up --force-recreate web", "service web: keep-dotenv")
	wantNoRefusal("the advised command", plan.Request{Services: request.Services, ForceRecreate: true})

	s.Record = versions.NewRecord()
	deployed := &versions.Version{}
	deployed.Definition = versions.Definition{"environment": json.RawMessage(`{"KEY": "live", "ZONE": "UTC"}`)}
	s.Record.Services["web"] = &versions.ServiceVersions{Current: deployed}
	wantNoRefusal("the same variables from another machine's .env", request)

	deployed.Definition["environment"] = json.RawMessage(`{"KEY": "old"}`)
	s.Record.EnvReplaced = []string{"web"}
	wantNoRefusal("a later edit", request)
}

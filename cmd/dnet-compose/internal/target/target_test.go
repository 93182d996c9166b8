package target

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/docker/libnetwork/cmd/internal/composefile"
	"github.com/docker/libnetwork/cmd/internal/declaration"
)

const (
	production = "h1\nproject: name shop\nproject: file deploy/prod.yaml\nproject: env-file prod.env\nproject: profile jobs\n"
	staging    = "h1\nproject: name staging\nproject: directory /srv/staging\n"
)

// enterCheckout creates a checkout whose .env is for development, with further files, and changes into one of its directories.
func enterCheckout(t *testing.T, directory string, added map[string]string) (top string) {
	const services = "services: {web: {image: $TAG}, cron: {image: a, profiles: [jobs]}, mail: {image: a, profiles: [debug]}}"

	files := map[string]string{
		".env":             "TAG=dev\nCOMPOSE_PROJECT_NAME=mine\nCOMPOSE_FILE=dev.yaml\nCOMPOSE_PROFILES=debug",
		"prod.env":         "TAG=prod",
		"compose.yaml":     services,
		"dev.yaml":         services,
		"deploy/prod.yaml": services,
		"src/main.go":      "package main",
	}
	maps.Copy(files, added)

	top = t.TempDir()
	for name, text := range files {
		path := filepath.Join(top, name)
		if err := cmp.Or(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o644)); err != nil {
			t.Fatal(err)
		}
	}
	t.Chdir(filepath.Join(top, directory))

	return top
}

// describe loads the project of some flags, and returns what it has selected, or the error.
func describe(t *testing.T, flags Flags) string {
	s, err := Select(flags)
	if err == nil && s.LacksTarget() {
		err = s.ExplainMissingFile()
	}
	if err != nil {
		return err.Error()
	}

	p, err := composefile.Load(t.Context(), s.Files, s.Directory, s.Options)
	if err != nil {
		return err.Error()
	}

	return fmt.Sprint(s.File.Name(), " ", p.Name, " ", p.Files, " ", p.Services["web"].Image, " ", p.ServiceNames(), " ignores ", s.ListIgnored(p))
}

func TestSelect(t *testing.T) {
	const asLines = "compose.hosts shop [deploy/prod.yaml] prod [cron web] ignores []"
	withLines := map[string]string{"compose.hosts": production, "compose.staging.hosts": staging}

	for name, test := range map[string]struct {
		files               map[string]string
		directory, variable string
		flags               Flags
		want                string
	}{
		"no lines":     {files: map[string]string{"compose.hosts": "h1"}, want: "compose.hosts mine [dev.yaml] dev [mail web] ignores []"},
		"lines":        {files: withLines, want: asLines},
		"subdirectory": {files: withLines, directory: "src", want: asLines},
		"name flag": {
			files: withLines, flags: Flags{Options: declaration.ComposeOptions{ProjectName: "pr-7"}}, variable: "COMPOSE_PROJECT_NAME=other",
			want: "compose.hosts pr-7 [deploy/prod.yaml] prod [cron web]",
		},
		"file flag":    {files: withLines, flags: Flags{Files: []string{"dev.yaml"}}, want: "compose.hosts shop [dev.yaml] prod [cron web]"},
		"file below":   {files: withLines, flags: Flags{Files: []string{"deploy/prod.yaml"}}, want: asLines},
		"profile flag": {files: withLines, flags: Flags{Options: declaration.ComposeOptions{Profiles: []string{"debug"}}}, want: "prod [mail web]"},

		"target": {
			files: withLines, flags: Flags{Target: "staging"}, variable: "DNET_TARGET=other",
			want: "compose.staging.hosts staging [compose.yaml] dev [web] ignores [COMPOSE_FILE COMPOSE_PROFILES]",
		},
		"target variable": {files: withLines, variable: "DNET_TARGET=staging", want: "compose.staging.hosts staging"},
		"unknown target":  {files: withLines, flags: Flags{Target: "stage"}, want: "has no compose.stage.hosts; choose an environment with --target or DNET_TARGET: staging"},
		"path as target":  {files: withLines, flags: Flags{Target: "../staging"}, want: "want a name such as staging"},
		"only targets":    {files: map[string]string{"compose.a.hosts": staging, "compose.b.hosts": staging}, want: "DNET_TARGET: a, b"},
		"no name":         {files: map[string]string{"compose.a.hosts": "h1\nproject: directory /srv/a"}, flags: Flags{Target: "a"}, want: "must name its project"},
		"no directory":    {files: map[string]string{"compose.a.hosts": "h1\nproject: name a"}, flags: Flags{Target: "a"}, want: "and its directory"},

		"same variable": {files: withLines, variable: "COMPOSE_FILE=./deploy/prod.yaml:compose.dnet.yaml", want: asLines},
		"other name":    {files: withLines, variable: "COMPOSE_PROJECT_NAME=mine", want: "replace the line with: --project-name mine"},
		"other file":    {files: withLines, variable: "COMPOSE_FILE=dev.yaml", want: "replace the line with: --file dev.yaml"},
		"other env":     {files: withLines, variable: "COMPOSE_ENV_FILES=.env", want: "replace the line with: --env-file .env"},
		"other profile": {files: withLines, variable: "COMPOSE_PROFILES=debug,jobs", want: "--profile debug --profile jobs"},

		"two names":      {files: map[string]string{"compose.hosts": production + "project: name b"}, want: "compose.hosts:6: an earlier line"},
		"bad name":       {files: map[string]string{"compose.hosts": "project: name My Shop"}, want: `"My Shop" is not a valid project name`},
		"a misspelt key": {files: map[string]string{"compose.hosts": "h1\nproject: env_file a"}, want: `compose.hosts:2: unknown key "env_file"`},
		"no colon":       {files: map[string]string{"compose.hosts": "h1\nproject env-file a"}, want: `want a line such as "project: directory PATH"`},
		"no service":     {files: map[string]string{"compose.hosts": "h1\nservice: rollback"}, want: `want "service NAME: OPTION"`},
		"a host's name":  {files: map[string]string{"compose.hosts": "project.example.com\nproject=ssh://project\nservices web"}, want: "compose.hosts mine"},
		"no value":       {files: map[string]string{"compose.hosts": "project: file # a"}, want: "project: file needs a value"},
		"Windows":        {files: map[string]string{"compose.hosts": "\ufeff" + strings.ReplaceAll(production, "\n", "\r\n")}, want: asLines},
	} {
		t.Run(name, func(t *testing.T) {
			top := enterCheckout(t, test.directory, test.files)
			if variable, value, isSet := strings.Cut(test.variable, "="); isSet {
				t.Setenv(variable, value)
			}

			if got := strings.ReplaceAll(describe(t, test.flags), top+"/", ""); !strings.Contains(got, test.want) {
				t.Errorf("got %s\nwant %s", got, test.want)
			}
		})
	}
}

func TestScriptInheritsTheSelection(t *testing.T) {
	top := enterCheckout(t, ".", map[string]string{
		"compose.hosts": production, "compose.staging.hosts": staging, "other/compose.yaml": "services: {web: {image: a}}", "other/compose.staging.hosts": staging,
	})
	outer, err := Select(Flags{Target: "staging", Options: declaration.ComposeOptions{ProjectName: "pr-17"}})
	if err != nil {
		t.Fatal(err)
	}
	for _, variable := range outer.PassOn([]string{"COMPOSE_PROJECT_NAME=mine"}, "pr-17") {
		name, value, _ := strings.Cut(variable, "=")
		t.Setenv(name, value)
	}

	for directory, want := range map[string]string{".": "pr-17", "src": "pr-17", "other": "staging"} {
		t.Chdir(filepath.Join(top, directory))
		if got := describe(t, Flags{}); !strings.HasPrefix(got, "compose.staging.hosts "+want+" ") {
			t.Errorf("in %s, the script selects %s", directory, got)
		}
	}
}

// Package projecttest loads Compose files for tests.
package projecttest

import (
	"fmt"
	"strings"
	"testing"

	"github.com/compose-spec/compose-go/v2/loader"
	"github.com/compose-spec/compose-go/v2/types"
)

// Contains fails the test unless got has each of the texts.
func Contains(t *testing.T, what, got string, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if !strings.Contains(got, text) {
			t.Errorf("%s: got %s\nwant %s", what, got, text)
		}
	}
}

// Load merges files with Compose's own loader, as the project "app" in /srv/app.
func Load(t testing.TB, files ...string) *types.Project {
	t.Helper()
	details := types.ConfigDetails{WorkingDir: "/srv/app", Environment: types.Mapping{"SECRET": "hunter2"}}
	for i, text := range files {
		details.ConfigFiles = append(details.ConfigFiles, types.ConfigFile{Filename: fmt.Sprint(i, ".yaml"), Content: []byte(text)})
	}
	project, err := loader.LoadWithContext(t.Context(), details, func(o *loader.Options) { o.SetProjectName("app", true) })
	if err != nil {
		t.Fatalf("%v\n%s", err, files[len(files)-1])
	}
	return project
}

// Prints fails the test unless fmt.Sprint gives want for a value.
func Prints[T any](t *testing.T, what string, got T, want string) {
	t.Helper()
	if text := fmt.Sprint(got); text != want {
		t.Errorf("%s is %s, want %s", what, text, want)
	}
}

package deploy

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestUsersOwnDockerKeepsTLS(t *testing.T) {
	directory := t.TempDir()
	if err := os.Symlink("/bin/sh", filepath.Join(directory, "docker")); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", directory)
	t.Setenv("DOCKER_TLS_VERIFY", "1")

	var printed strings.Builder
	call := dockerCall{args: []string{"-c", "echo $DOCKER_TLS_VERIFY"}, stdout: &printed}
	if err := (system{}).docker(t.Context(), nil, call); err != nil || printed.String() != "1\n" {
		t.Errorf("Docker's client gets DOCKER_TLS_VERIFY=%q, %v", printed.String(), err)
	}
}

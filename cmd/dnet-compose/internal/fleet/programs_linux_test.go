package fleet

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
	call := DockerCall{Args: []string{"-c", "echo $DOCKER_TLS_VERIFY"}, Stdout: &printed}
	if err := (System{}).Docker(t.Context(), nil, call); err != nil || printed.String() != "1\n" {
		t.Errorf("Docker's client gets DOCKER_TLS_VERIFY=%q, %v", printed.String(), err)
	}
}

package fleet

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/docker/libnetwork/client"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/console"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/projecttest"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/surveytest"
	"github.com/docker/libnetwork/cmd/internal/version"
)

// connectThrough connects to one host through an ssh that runs a script in the place of the login.
func connectThrough(t *testing.T, script string) (*Fleet, error) {
	directory := t.TempDir()
	if err := os.WriteFile(filepath.Join(directory, "ssh"), []byte("#!/bin/sh\n"+script), 0o755); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", directory+":"+os.Getenv("PATH"))

	absent, err := client.New("unix://" + filepath.Join(directory, "dnet.sock"))
	if err != nil {
		t.Fatal(err)
	}

	placed := surveytest.Place(t, projecttest.Load(t, "services: {web: {image: x}}"), "far web")
	f := New(placed, Config{Console: &console.Console{}, Programs: System{}, Daemon: absent})
	t.Cleanup(f.Close)

	const needsDaemons = false

	return f, f.Connect(t.Context(), "", nil, needsDaemons)
}

func TestHostWithoutAnAgentIsTooOld(t *testing.T) {
	_, err := connectThrough(t, `echo 'dnet: unknown command "agent"' >&2; exit 2`)

	for _, want := range []string{"far runs a version of dnet without the agent", `unknown command "agent"`, "upgrade it to " + version.Previous} {
		projecttest.Contains(t, "the error", fmt.Sprint(err), want)
	}
}

func TestBrokenLoginIsOnlyUnreachable(t *testing.T) {
	f, err := connectThrough(t, "echo 'This account is currently not available.' >&2; exit 1")

	projecttest.Prints(t, "the error", err, "<nil>")
	projecttest.Contains(t, "the host's error", fmt.Sprint(f.UnreachableError()), "far does not answer: start dnet's agent")
}

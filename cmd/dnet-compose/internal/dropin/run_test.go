package dropin

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/internal/setup"
)

// captureStderr returns what a function prints to the standard error.
func captureStderr(t *testing.T, run func()) string {
	file, err := os.Create(filepath.Join(t.TempDir(), "stderr"))
	check(t, err)

	original := os.Stderr
	defer func() { os.Stderr = original }()

	os.Stderr = file
	run()

	printed, err := os.ReadFile(file.Name())
	check(t, err)
	check(t, file.Close())

	return string(printed)
}

// Under "dnet compose with", these commands ask neither Docker nor the daemon. Docker's Compose is missing, so the attempt to
// run it returns.
func TestVerdictIsCarriedOut(t *testing.T) {
	root := t.TempDir()
	t.Chdir(root)
	for directory, name := range map[string]string{"shop": "shop", "copy": "shop", "other": "other"} {
		check(t, os.Mkdir(directory, 0o700))
		check(t, os.WriteFile(filepath.Join(directory, "compose.yaml"), []byte("name: "+name), 0o600))
	}
	check(t, os.WriteFile(filepath.Join("shop", project.FileName), []byte("a\n"), 0o600))

	allHosts := "unix://" + root + "/all.sock"
	own := "unix://" + root + "/own.sock"
	encoded, err := json.Marshal(session{Project: "shop", Address: allHosts, Plugin: "./plugin", Docker: []string{"DOCKER_HOST=" + own}})
	check(t, err)

	const script = "dnet-compose " + setup.ComposeFlag + " ./script "

	for _, test := range []struct{ line, client, bypass, want, dockerHost string }{
		{line: "docker-compose -f shop/compose.yaml up", want: "deployed compose --file=shop/compose.yaml up", dockerHost: allHosts},
		{line: script + "compose -f shop/compose.yaml up", client: "docker", want: "deployed compose --file=shop", dockerHost: allHosts},
		{line: script + "-f copy/compose.yaml up", want: "could start a second copy", dockerHost: allHosts},
		{line: script + "-f copy/compose.yaml ps", want: "acts on this host only", dockerHost: own},
		{line: script + "-f other/compose.yaml stop", want: "run ./script", dockerHost: own},
		{line: script + "-f shop/compose.yaml up", bypass: "1", want: "run ./script", dockerHost: allHosts},
		{line: script + "-H " + own + " -f shop/compose.yaml up", want: "run ./script", dockerHost: allHosts},
		{line: "docker-compose -f shop/compose.yaml version", want: "run ./plugin", dockerHost: allHosts},
	} {
		for name, value := range map[string]string{
			envSession: string(encoded), envClient: test.client, envSocket: "", setup.ComposeBypass: test.bypass,
			"DOCKER_HOST": allHosts, "DOCKER_CONFIG": root, "PATH": root,
		} {
			t.Setenv(name, value)
		}

		var got string
		deploy := func(args []string, _ <-chan struct{}) int {
			got = "deployed " + strings.Join(args, " ")
			return 0
		}

		args := strings.Fields(test.line)
		printed := captureStderr(t, func() { Run(t.Context(), args, deploy) })
		if got += printed; !IsCalled(args) || !strings.Contains(got, test.want) || os.Getenv("DOCKER_HOST") != test.dockerHost {
			t.Errorf("%s: got %q for %s, want %q for %s", test.line, got, os.Getenv("DOCKER_HOST"), test.want, test.dockerHost)
		}
	}
}

func TestCommandUnderWithFindsThePlugin(t *testing.T) {
	user := t.TempDir()
	t.Setenv("DOCKER_CONFIG", user)
	check(t, os.Mkdir(filepath.Join(user, "contexts"), 0o700))

	e, err := NewEnvironment(t.TempDir(), "shop", "unix://"+user+"/all.sock")
	check(t, err)

	self, err := os.Executable()
	check(t, err)

	link := e.LookPath(setup.ComposeName)
	if !isSamePath(link, self) {
		t.Errorf("%s is not this program", link)
	}

	config, err := os.ReadFile(e.privateConfig)
	check(t, err)
	if !strings.Contains(string(config), filepath.Dir(link)) {
		t.Errorf("Docker's client would not look in %s: %s", filepath.Dir(link), config)
	}
}

func TestDockerThatTheUserSelectsUnderWithStays(t *testing.T) {
	t.Setenv("DOCKER_HOST", "unix:///chosen.sock")
	check(t, session{Address: "unix:///with.sock", Docker: []string{"DOCKER_HOST=unix:///earlier.sock"}}.restoreDocker())

	if got := os.Getenv("DOCKER_HOST"); got != "unix:///chosen.sock" {
		t.Errorf("the command would go to %s", got)
	}
}

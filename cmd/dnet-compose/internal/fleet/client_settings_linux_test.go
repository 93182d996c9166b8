package fleet

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/fanout"
	"github.com/docker/libnetwork/cmd/internal/sshlogin"
)

// installProgram puts a shell script first on the PATH, under a program's name.
func installProgram(t *testing.T, name, script string) {
	directory := t.TempDir()
	if err := os.WriteFile(filepath.Join(directory, name), []byte("#!/bin/sh\n"+script), 0o755); err != nil {
		t.Fatal(err)
	}

	t.Setenv("PATH", directory+":"+os.Getenv("PATH"))
}

// acceptingDocker answers each request with success.
type acceptingDocker struct{}

func (acceptingDocker) RoundTrip(*http.Request) (*http.Response, error) {
	return httptest.NewRecorder().Result(), nil
}

// newRemoteHost returns a host whose Docker accepts everything, and the programs of a machine with settings of its own.
func newRemoteHost(t *testing.T, isOutside bool) (System, *Host) {
	config := t.TempDir()
	err := errors.Join(
		os.WriteFile(filepath.Join(config, "config.json"), []byte(`{"credsStore": "desktop", "proxies": {"default": {"httpProxy": "own-proxy"}}}`), 0o600),
		os.MkdirAll(filepath.Join(config, "buildx/instances/multiarch"), 0o700),
		os.WriteFile(filepath.Join(config, "buildx/current"), []byte("own-selection"), 0o600),
	)
	t.Setenv("DOCKER_CONFIG", config)
	t.Setenv("DOCKER_HOST", "unix:///own-engine")
	t.Setenv("BUILDX_BUILDER", "own-builder")

	system := System{Scratch: t.TempDir()}
	if err == nil {
		system.Client, err = NewClientSettings(t.TempDir(), isOutside)
	}
	if err != nil {
		t.Fatal(err)
	}

	f := &Fleet{withdrawer: &withdrawer{}}
	t.Cleanup(f.Close)
	h := f.newHost("h1")
	h.Link.Docker = acceptingDocker{}

	return system, h
}

func TestSettingsOfABuild(t *testing.T) {
	installProgram(t, "docker", `echo "$DOCKER_HOST $BUILDX_BUILDER"; cat "$DOCKER_CONFIG/config.json" "$BUILDX_CONFIG/current"; ls "$BUILDX_CONFIG/instances"`)

	for _, isOutside := range []bool{true, false} {
		system, h := newRemoteHost(t, isOutside)

		var output strings.Builder
		_ = system.Docker(t.Context(), h, DockerCall{Builds: true, Stdout: &output}) // it builds nothing

		for text, want := range map[string]bool{
			"own-proxy": !isOutside, "own-builder": !isOutside, "own-engine": false, "own-selection": false,
			"unix://" + h.served: true, "desktop": true, "multiarch": true,
		} {
			if strings.Contains(output.String(), text) != want {
				t.Errorf("outside: %t; the build should have %s: %t\n%s", isOutside, text, want, &output)
			}
		}
	}
}

// gateWriter sends a request to a host's gate whenever a program prints.
type gateWriter struct {
	h    *Host
	path string
}

func (w gateWriter) Write(text []byte) (int, error) {
	reply, err := w.h.Gate.RoundTrip(httptest.NewRequest(http.MethodPost, w.path, http.NoBody))
	if err != nil {
		return 0, err
	}

	return len(text), reply.Body.Close()
}

func TestBuildMustReachItsHost(t *testing.T) {
	installProgram(t, "docker", "echo built")
	system, h := newRemoteHost(t, true)

	for path, isBuild := range map[string]bool{
		"/grpc": true, "/v1.51/build": true, "/v1.51/images/load": true, "/moby.buildkit.v1.Control/Solve": true,
		"/_ping": false, "/grpc.health.v1.Health/Check": false,
	} {
		err := system.Docker(t.Context(), h, DockerCall{Builds: true, Stdout: gateWriter{h, path}})
		if (err == nil) != isBuild {
			t.Errorf("a build that requests %s ends with %v", path, err)
		}
	}
}

func TestOnlyOneLoginAsksAtATime(t *testing.T) {
	prompt := filepath.Join(t.TempDir(), "prompt")
	installProgram(t, "ssh", `case "$*" in *BatchMode=yes*) echo "Permission denied (publickey)." >&2; exit 255 ;; esac
		mkdir '`+prompt+`' || exit 1; sleep 0.1; rmdir '`+prompt+`'; head -c 100000 /dev/zero >&2; echo asked alone >&2; exit 255`)

	logins := NewLogins()
	logins.canPrompt = true

	fanout.Each([]string{"h1", "h2", "h3"}, 3, func(_ int, name string) error {
		_, failure := logins.open(t.Context(), sshlogin.Target{Host: name}, true)
		if failure == nil || !strings.HasSuffix(failure.stderr, "asked alone\n") || len(failure.stderr) > 20000 {
			t.Errorf("the login to %s has not asked alone, or its output has no bound", name)
		}
		return nil
	})
}

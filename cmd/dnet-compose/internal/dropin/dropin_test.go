package dropin

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/versions"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestCommandLines(t *testing.T) {
	const docker = "Docker's own"

	for line, want := range map[string]string{
		"docker compose up -d": "compose up -d",
		"docker -l error --config compose compose -f a.yml -fb.yml -p x up --menu=false web": "compose --file=a.yml --file=b.yml --project-name=x up web",
		"docker compose --profile a --dry-run --no-ansi --workdir /srv down":                 "compose --profile=a --dry-run=true --ansi=never --project-directory=/srv down",
		"docker compose exec -T db psql --help -H --menu":                                    "compose exec -T db psql --help -H --menu",
		"docker compose --new-flag up":                                                       "compose --new-flag up",
		"docker-compose --log-level ERROR -f a.yml logs -f":                                  "compose --file=a.yml logs -f",
		"docker -H unix:///var/run/docker.sock compose ps":                                   "compose ps",
		"docker --context default compose ps":                                                "compose ps",
		"DOCKER_HOST=unix:///with.sock docker compose ps":                                    "compose ps",

		"docker docker-cli-plugin-metadata":                   docker,
		"docker __complete compose u":                         docker,
		"docker compose":                                      docker,
		"docker compose version --short":                      docker,
		"docker-compose --version":                            docker,
		"docker compose --help":                               docker,
		"docker compose up --help":                            docker,
		"docker --host=ssh://other compose up":                docker,
		"docker-compose -H tcp://other:2376 up":               docker,
		"docker -c other compose up":                          docker,
		"DOCKER_HOST=unix:///rootless.sock docker-compose up": docker,
		"DOCKER_HOST=unix:///with.sock docker-compose -cb up": docker,
		"DOCKER_CONTEXT=other docker compose up":              docker,
	} {
		t.Run(line, func(t *testing.T) {
			for _, name := range []string{"DOCKER_HOST", "DOCKER_CONTEXT", "PATH", envClient} {
				t.Setenv(name, "")
			}
			t.Setenv("DOCKER_CONFIG", t.TempDir())

			words := strings.Fields(line)
			if name, value, isVariable := strings.Cut(words[0], "="); isVariable {
				t.Setenv(name, value)
				words = words[1:]
			}

			got := docker
			parsed := parseCommandLine(words[1:], words[0] == "docker")
			if parsed.concernsProject() && parsed.isForLocalDocker(t.Context(), session{Address: "unix:///with.sock"}) {
				got = strings.Join(parsed.dnetArguments(), " ")
			}
			if got != want {
				t.Errorf("got %s, want %s", got, want)
			}
		})
	}
}

func TestWhoRunsACommand(t *testing.T) {
	const here = "/srv/shop"
	releases := t.TempDir()
	current := filepath.Join(t.TempDir(), "current")
	check(t, os.Symlink(releases, current))

	inUse := []versions.Notice{{Directory: "/other", HasContainers: true}}

	// want has the results for up and for ps.
	for name, test := range map[string]struct {
		facts
		want string
	}{
		"deployed from here":       {facts{directory: here, hasHostsFile: true, deployedFrom: []string{"/other", here}}, "dnet dnet"},
		"through a link":           {facts{directory: current, hasHostsFile: true, deployedFrom: []string{releases}}, "dnet dnet"},
		"from any checkout":        {facts{directory: "/clone", hasHostsFile: true, hostDirectory: here, deployedFrom: []string{here}}, "dnet dnet"},
		"by its name alone":        {facts{deployedFrom: []string{here}, notices: inUse}, "dnet dnet"},
		"removed, by its name":     {facts{deployedFrom: []string{here}}, "docker docker"},
		"under with":               {facts{directory: here, hasHostsFile: true, isSessionProject: true}, "dnet dnet"},
		"not deployed yet":         {facts{directory: here, hasHostsFile: true}, "docker docker"},
		"another project":          {facts{directory: here, doubt: "the daemon is down"}, "docker docker"},
		"back on one host":         {facts{directory: here, deployedFrom: []string{here}}, "docker docker"},
		"from another directory":   {facts{directory: here, hasHostsFile: true, deployedFrom: []string{"/other"}, notices: inUse}, "refused warned"},
		"beside its directory":     {facts{directory: t.TempDir(), hasHostsFile: true, deployedFrom: []string{releases}, notices: inUse}, "refused warned"},
		"a copy without the hosts": {facts{directory: here, deployedFrom: []string{"/other"}, notices: inUse}, "refused warned"},
		"a copy under with":        {facts{directory: here, isSessionProject: true}, "refused warned"},
		"in doubt":                 {facts{directory: here, hasHostsFile: true, doubt: "the daemon is down"}, "refused warned"},
	} {
		describe := func(verb string) string {
			switch v := decide(verb, test.facts); {
			case v.toDnet:
				return "dnet"
			case v.refusal != "":
				return "refused"
			case v.warning != "":
				return "warned"
			default:
				return "docker"
			}
		}

		for _, verb := range []string{"up", "run", "create", "scale", "down", unknownVerb} {
			if got := describe(verb) + " " + describe("ps"); got != test.want {
				t.Errorf("%s: %s and ps give %s, want %s", name, verb, got, test.want)
			}
		}
	}
}

func TestLoginUnderWithIsKept(t *testing.T) {
	user := t.TempDir()
	config := filepath.Join(user, configName)
	const original = `{"cliPluginsExtraDirs": ["/opt/plugins"], "psFormat": "mine"}`
	check(t, os.WriteFile(config, []byte(original), 0o600))
	check(t, os.Mkdir(filepath.Join(user, "contexts"), 0o700))
	t.Setenv("DOCKER_CONFIG", user)
	t.Setenv("DOCKER_CONTEXT", "mine")

	e, err := NewEnvironment(t.TempDir(), "shop", "unix:///with.sock")
	check(t, err)
	if slices.Contains(e.Variables, "DOCKER_CONTEXT=mine") {
		t.Error("the user's context would override the socket")
	}
	_, err = os.Stat(filepath.Join(filepath.Dir(e.privateConfig), "contexts"))
	check(t, err)

	readConfig := func() string {
		check(t, e.SaveSettings())
		text, err := os.ReadFile(config)
		check(t, err)
		return string(text)
	}
	if got := readConfig(); got != original {
		t.Errorf("without a change, the user's file has become %s", got)
	}

	check(t, os.WriteFile(e.privateConfig, []byte(`{"auths": {"registry": {}},`+string(e.copied[1:])), 0o600))
	const want = `{"auths":{"registry":{}},"cliPluginsExtraDirs":["/opt/plugins"],"psFormat":"mine"}`
	if got := strings.Join(strings.Fields(readConfig()), ""); got != want {
		t.Errorf("after a login, the user's file is %s, want %s", got, want)
	}
}

func TestProgramsAreFoundWithoutPath(t *testing.T) {
	t.Setenv("PATH", "")
	t.Setenv(envClient, "docker")

	check(t, prepareEnvironment(commandLine{}))
	_, err := exec.LookPath("sh")
	check(t, err)
}

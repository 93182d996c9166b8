package dnet

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture/pages"
)

// The pages that need no runtime are typed here. TestManual in test/systemd types them again, with all others.

// follow types a page on hosts with a daemon each.
func follow(t *testing.T, hosts []*machine, page string) {
	t.Helper()
	steps, err := pages.Parse(page)
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range hosts {
		t.Cleanup(func() { _, _ = m.typed("dnet rm --force $(dnet ps -q)") }) // only a failure leaves any
	}
	home, path := t.TempDir(), filepath.Dir(program(t))+":"+os.Getenv("PATH")
	typist := pages.Typist{Run: func(name, script string) (string, error) {
		m := hosts[name[len("host")]-'1']
		cmd := exec.Command("bash", "-ec", script)
		cmd.Dir, cmd.Env = home, []string{"DNET_HOST=unix://" + m.socket, "PATH=" + path}
		var out []byte
		err := kerneltest.Do(m.host, func() (err error) {
			out, err = cmd.CombinedOutput()
			return err
		})
		return strings.ReplaceAll(string(out), " -H unix://"+m.socket, ""), err // advice names a socket that is not the default
	}}
	typist.Follow(t, steps)
}

func readPage(t *testing.T, path string) string {
	t.Helper()
	page, err := os.ReadFile(filepath.Join("../..", path))
	if err != nil {
		t.Fatal(err)
	}
	return string(page)
}

const runPage = "docs/guides/dnet-run.md"

// runSection returns the text below a second-level heading of the page on dnet run.
func runSection(t *testing.T, heading string) string {
	t.Helper()
	_, text, found := strings.Cut(readPage(t, runPage), "\n## "+heading+"\n")
	if !found {
		t.Fatalf("%s has no section %q", runPage, heading)
	}
	text, _, _ = strings.Cut(text, "\n## ")
	return text
}

// onBothSides types a section with the network's name as written, which sorts after bridge, docker_gwbridge, host and none, and
// with one that sorts before them.
func onBothSides(t *testing.T, heading, written string, count int) {
	t.Helper()
	t.Parallel()
	word := regexp.MustCompile(`\b` + written + `\b`)
	for _, network := range []string{written, "app"} {
		t.Run(network, func(t *testing.T) {
			beside(t, count)
			hosts := newHosts(t, count, func(m *machine) { m.arguments = nil }) // with the default network
			follow(t, hosts, word.ReplaceAllString(runSection(t, heading), network))
			if left := hosts[0].dnet("network", "ls", "--format", "{{.Name}}"); word.MatchString(left) || strings.Contains(left, "app") {
				t.Errorf("the page leaves a network behind:\n%s", left)
			}
		})
	}
}

func TestTryPage(t *testing.T) {
	for _, step := range pages.Read(t, "../../"+runPage, "Try it") {
		if step.Terminal {
			t.Fatalf("a block with prompts cannot be pasted: %s", step.Text)
		}
	}
	onBothSides(t, "Try it", "shop", 3)
}

// TestTryPageExposesNothing runs the page's first example, without its clean-up, in a directory that holds a secret file.
// That file must not be served.
func TestTryPageExposesNothing(t *testing.T) {
	beside(t, 2)
	example, _, found := strings.Cut(pages.Read(t, "../../"+runPage, "Try it")[0].Text, "dnet rm ")
	if !found {
		t.Fatal("the example does not remove its container")
	}
	follow(t, newHosts(t, 2), "```sh\n# host1\ntouch secret\n"+example+"```\n"+
		"```sh\n# host1\necho \"secrets: $(curl -sS http://127.0.0.1:8080/ 2>&1 | grep -c -e secret -e curl:)\"\n#> secrets: 0\n```\n"+
		"```sh\n# host2\ncurl -s --max-time 20 http://192.0.2.1:8080/ || echo status $?\n#> status 7\n```\n")
}

func TestRunPage(t *testing.T) { onBothSides(t, "Step by step", "web", 1) }

func TestApplyPage(t *testing.T) {
	beside(t, 1)
	follow(t, newHosts(t, 1), readPage(t, "docs/guides/apply.md"))
}

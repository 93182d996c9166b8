package dnet

import (
	"encoding/base64"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// commands returns the blocks of commands of a page that name a program.
func commands(t *testing.T, page, name string) string {
	t.Helper()
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	script := ""
	for _, block := range regexp.MustCompile("(?s)```sh\n(.*?)```").FindAllStringSubmatch(string(text), -1) {
		if strings.Contains(block[1], name+" ") {
			script += block[1]
		}
	}
	if strings.Count(script, "\n") < 5 {
		t.Fatalf("%s has these commands only:\n%s", page, script)
	}
	return script
}

// runPage runs commands of a page as they stand, on a host with a daemon, and checks what they
// print. At the end it removes the page's network.
func runPage(t *testing.T, script, network string, wanted ...string) {
	t.Helper()
	m := newMachine(t, kerneltest.NewNamespace(t))
	m.start()
	folder, programs := t.TempDir(), filepath.Dir(program(t))
	cmd := exec.Command("bash", "-c", "set -e\n"+script+"\nfor name in $(dnet ps -q); do dnet stop $name; done\ndnet network rm "+network+"\n")
	cmd.Dir = folder
	cmd.Env = append(os.Environ(), "DNET_HOST=unix://"+m.socket, "PATH="+programs+":"+os.Getenv("PATH"))
	var out []byte
	err := kerneltest.Do(m.host, func() (err error) {
		out, err = cmd.CombinedOutput()
		return err
	})
	if err != nil {
		t.Fatalf("%v:\n%s", err, out)
	}
	for _, text := range wanted {
		if !strings.Contains(string(out), text) {
			t.Errorf("%q is not in what the page's commands print:\n%s", text, out)
		}
	}
}

// onBothSides runs a test of a page with the network's name as written, which sorts after bridge, docker_gwbridge, host and none, and
// with one that sorts before them. Rename puts the name into the page's commands.
func onBothSides(t *testing.T, written string, test func(t *testing.T, network string, rename func(string) string)) {
	t.Helper()
	t.Parallel()
	word := regexp.MustCompile(`\b` + written + `\b`)
	for _, network := range []string{written, "app"} {
		t.Run(network, func(t *testing.T) {
			test(t, network, func(text string) string { return word.ReplaceAllString(text, network) })
		})
	}
}

func TestGettingStarted(t *testing.T) {
	onBothSides(t, "web", func(t *testing.T, network string, rename func(string) string) {
		beside(t, 1)
		runPage(t, rename(commands(t, "../../docs/getting-started.md", "dnet")), network, "0.0.0.0:8080->80/tcp", "10.88.0.77/24", "does not arrive", "10.88.0.2")
	})
}

func TestApplyPage(t *testing.T) {
	beside(t, 1)
	const page = "../../docs/guides/apply.md"
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	file := regexp.MustCompile("(?s)```yaml\n(.*?)```").FindStringSubmatch(string(text))
	write := strings.Join([]string{"echo", base64.StdEncoding.EncodeToString([]byte(file[1])), "|", "base64", "--decode", ">", "shop.yaml"}, " ")
	script := write + "\n" + commands(t, page, "dnet") +
		"echo 'networks: {}' | dnet apply -f - --owner shop\ndnet container rm www\n" +
		"dnet network create web\n" // which each page has at its end
	runPage(t, script, "web", "create network shop", "create service db in network back", "everything is up to date", "subnet: 10.88.0.0/24", "delete container www in network shop")
}

func TestReadme(t *testing.T) {
	onBothSides(t, "shop", func(t *testing.T, network string, rename func(string) string) {
		beside(t, 1)
		runPage(t, rename(commands(t, "../../README.md", "dnet")), network,
			"Directory listing for /", "HTTP/1.0 200 OK", "0.0.0.0:8080->80/tcp", "does not arrive", " passed\n")
	})
}

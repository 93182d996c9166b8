package parity

import (
	"encoding/json"
	"maps"
	"os"
	"os/exec"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/compose-spec/compose-go/v2/schema"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture/testhost"
)

// node is a part of a JSON schema.
type node struct {
	Ref                                        string          `json:"$ref"`
	Defs                                       map[string]node `json:"$defs"`
	Definitions, Properties, PatternProperties map[string]node
	OneOf, AnyOf, AllOf                        []node
	Items, AdditionalProperties                *node
}

// UnmarshalJSON decodes a schema. It also accepts the schemas true and false, which have no keys.
func (n *node) UnmarshalJSON(text []byte) error {
	if string(text) == "true" || string(text) == "false" {
		return nil
	}
	type plain node
	return json.Unmarshal(text, (*plain)(n))
}

// keys returns the path of each key below the node. Paths omit the names that the user chooses, as in
// services.networks.aliases.
func (n *node) keys(root *node, prefix string) (out []string) {
	if n == nil {
		return nil
	}
	for name, child := range n.Properties {
		out = append(append(out, prefix+name), child.keys(root, prefix+name+".")...)
	}
	same := slices.Concat(n.OneOf, n.AnyOf, n.AllOf, slices.Collect(maps.Values(n.PatternProperties)))
	if n.Ref != "" {
		same = append(same, root.Defs[path.Base(n.Ref)], root.Definitions[path.Base(n.Ref)])
	}
	for _, other := range same {
		out = append(out, other.keys(root, prefix)...)
	}
	return slices.Concat(out, n.Items.keys(root, prefix), n.AdditionalProperties.keys(root, prefix))
}

const (
	flagLine    = `(?m)^  (?:-\w,|   ) (--[\w-]+)`
	commandLine = `(?m)^  ([a-z][\w-]*)\*?  +\S`
)

// help returns the flags or subcommands that a command's help lists, each prefixed with the command's name.
func help(t *testing.T, pattern, name string, cmd *exec.Cmd) (out []string) {
	cmd.Args = append(cmd.Args, "--help")
	cmd.Env = append(os.Environ(), "DOCKER_HOST=unix:///run/none", "DOCKER_CONFIG="+t.TempDir()) // a daemon would hide what it lacks
	text, err := cmd.Output()
	check(t, err)
	for _, match := range regexp.MustCompile(pattern).FindAllSubmatch(text, -1) {
		out = append(out, name+" "+string(match[1]))
	}
	return out
}

func TestCompleteForSchema(t *testing.T) {
	var root node
	check(t, json.Unmarshal([]byte(schema.Schema), &root))
	keys := root.keys(&root, "")
	// Jobs and init containers share the definition of a service's container.
	shared := regexp.MustCompile(`^jobs\b|^services\.pre_start(\.)`)
	for i := range keys {
		keys[i] = shared.ReplaceAllString(keys[i], "services$1")
	}
	wantCovered(t, keys, "networks.ipam.config.subnet")
	for _, row := range allEntries() {
		if !strings.HasPrefix(row, "docker ") && !slices.Contains(keys, row) {
			t.Errorf("the schema lacks the row %s", row)
		}
	}
}

func TestCompleteForDocker(t *testing.T) {
	kerneltest.RequireRoot(t) // without it, the tests install no Docker
	testhost.UseDocker(t)
	commands := append(help(t, commandLine, "docker network", exec.Command("docker", "network")), "docker run")
	entries := slices.Clone(commands)
	for _, command := range commands {
		entries = append(entries, help(t, flagLine, command, exec.Command("docker", strings.Fields(command)[1:]...))...)
	}
	wantCovered(t, entries, "docker network connect --alias")
}

// A setting of dockerd may restrict ports in a way that is lost when dnet publishes them, so the manual classifies each one.
func TestCompleteForDockerd(t *testing.T) {
	kerneltest.RequireRoot(t) // without it, the tests install no Docker
	testhost.UseDocker(t)
	page, err := os.ReadFile("../../docs/runtimes/dockerd-settings.md")
	check(t, err)
	var classified []string
	for _, row := range regexp.MustCompile(`(?m)^\| [^|]*`).FindAllString(string(page), -1) {
		for _, flag := range regexp.MustCompile("`([\\w-]+)`").FindAllStringSubmatch(row, -1) {
			classified = append(classified, "dockerd --"+flag[1])
		}
	}

	flags := help(t, flagLine, "dockerd", exec.Command("dockerd"))
	if !slices.Contains(flags, "dockerd --iptables") {
		t.Fatalf("--iptables is not among %q", flags)
	}
	marks := unrelated(t)
	for _, flag := range flags {
		if slices.Contains(classified, flag) == slices.Contains(marks, flag) {
			t.Errorf("%s: want either a row in docs/runtimes/dockerd-settings.md or a mark in testdata/unrelated.txt", flag)
		}
	}
}

func TestCompleteForCompose(t *testing.T) {
	wantCovered(t, help(t, commandLine, "docker compose", exec.Command(composePath(t))), "docker compose unpause")
}

func allEntries() (out []string) {
	for _, r := range table() {
		out = append(out, r.entries()...)
	}
	return out
}

// unrelated returns the Compose keys and Docker flags that are marked as having nothing to do with networks.
func unrelated(t *testing.T) (out []string) {
	text, err := os.ReadFile("testdata/unrelated.txt")
	check(t, err)
	for _, line := range regexp.MustCompile(`(?m)^([^#\n]*)\{([^}]*)\}`).FindAllStringSubmatch(string(text), -1) {
		for _, word := range strings.Fields(line[2]) {
			out = append(out, line[1]+word)
		}
	}
	return out
}

// wantCovered checks that the table covers each entry. An entry is covered if it or one of its children has a row, or if it
// or one of its parents is marked as unrelated. The entries must include sample, which proves that they were read correctly.
func wantCovered(t *testing.T, entries []string, sample string) {
	if !slices.Contains(entries, sample) {
		t.Fatalf("%s is not among %q", sample, entries)
	}
	within := func(inner, outer string) bool {
		return inner == outer || strings.HasPrefix(inner, outer+".") || strings.HasPrefix(inner, outer+" ")
	}
	rows, marks := allEntries(), unrelated(t)
	slices.Sort(entries)
	for _, entry := range slices.Compact(entries) {
		hasRow := slices.ContainsFunc(rows, func(row string) bool { return within(row, entry) })
		if marked := slices.ContainsFunc(marks, func(mark string) bool { return within(entry, mark) }); marked == hasRow {
			t.Errorf("%s: want either a row in the table or a mark in testdata/unrelated.txt", entry)
		}
	}
}

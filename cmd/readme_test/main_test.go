package main

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

const legacyExamples = "docs/library/legacy-api.md"

func page(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile("../../" + path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestProgramIsThatOfTheReadme(t *testing.T) {
	_, rest, _ := strings.Cut(page(t, legacyExamples), "## Connect a container")
	_, rest, _ = strings.Cut(rest, "```go\n")
	want, _, found := strings.Cut(rest, "```")
	got, err := os.ReadFile("main.go")
	if err != nil || !found {
		t.Fatal(err, found)
	}
	if string(got) != want {
		t.Error("main.go differs from the first program in", legacyExamples)
	}
}

// TestNewModule makes a module of each program in the docs by the commands that they show. If
// "go mod tidy" cannot fetch what it wants to know of tests elsewhere, as there is no network, the
// module is built of what this one is built of.
func TestNewModule(t *testing.T) {
	checkout, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	text := page(t, "README.md") + page(t, "docs/library/engine.md") + page(t, legacyExamples)
	block := regexp.MustCompile("(?s)```sh\n(go mod init .*?)```").FindStringSubmatch(text)
	if block == nil || !strings.Contains(block[1], "/path/to/this/checkout") {
		t.Fatal("the docs do not say how to create a module")
	}
	commands := "set -e\n" + strings.ReplaceAll(block[1], "/path/to/this/checkout", checkout)
	programs := regexp.MustCompile("(?s)```go\n(package main.*?)```").FindAllStringSubmatch(text, -1)
	if len(programs) < 3 {
		t.Fatalf("the docs have %d programs", len(programs))
	}
	for _, program := range programs {
		folder := t.TempDir()
		if err := os.WriteFile(filepath.Join(folder, "main.go"), []byte(program[1]), 0o600); err != nil {
			t.Fatal(err)
		}
		out, err := shell(folder, commands)
		if err != nil && regexp.MustCompile(`dial tcp|GOPROXY=off|no such host|i/o timeout`).MatchString(out) {
			t.Logf("without a network: %s", out)
			out, err = shell(folder, strings.ReplaceAll(`cp CHECKOUT/go.mod CHECKOUT/go.sum .
				go mod edit -module=example.org/try -require=github.com/docker/libnetwork@v0.0.0 -replace=github.com/docker/libnetwork=CHECKOUT
				GOPROXY=off go build`, "CHECKOUT", checkout))
		}
		if err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		if _, err := os.Stat(filepath.Join(folder, "try")); errors.Is(err, os.ErrNotExist) {
			t.Errorf("there is no program:\n%s", out)
		}
	}
}

func shell(folder, commands string) (string, error) {
	command := exec.Command("sh", "-c", commands)
	command.Dir = folder
	out, err := command.CombinedOutput()
	return string(out), err
}

package dnet

import (
	"errors"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// TestReadmeCluster runs the README's commands for three hosts, each on the host in its prompt.
func TestReadmeCluster(t *testing.T) { onBothSides(t, "shop", runReadmeCluster) }

func runReadmeCluster(t *testing.T, network string, rename func(string) string) {
	beside(t, 3)
	readme, err := os.ReadFile("../../README.md")
	if err != nil {
		t.Fatal(err)
	}
	hosts := newHosts(t, 3)
	for _, host := range hosts {
		t.Cleanup(func() { _, _ = host.typed("dnet rm --force $(dnet ps -q)") }) // a host may have none
	}
	const curlTimedOut = 28
	var join, out string
	var denied bool
	var served []string
	for _, line := range regexp.MustCompile(`(?m)^host([1-3])\$ (.*)$`).FindAllStringSubmatch(string(readme), -1) {
		host, command := hosts[line[1][0]-'1'], strings.ReplaceAll(rename(line[2]), "dnet-1-...", join)
		out, err = host.typed(command)
		var exit *exec.ExitError
		switch {
		case strings.HasSuffix(command, "# times out") && errors.As(err, &exit) && exit.ExitCode() == curlTimedOut:
			denied = true
		case err != nil:
			t.Fatalf("%s: %v: %s", line[0], err, out)
		case strings.HasSuffix(command, "# allowed") && strings.Contains(out, "Directory listing for /"):
			served = append(served, line[1])
		case strings.HasPrefix(command, "dnet cluster init"):
			join = joinLine(t, out)[3]
		}
	}
	if !slices.Equal(served, []string{"2", "1"}) || !denied {
		t.Errorf("the clients on hosts %v were served, want 2 and the backend's host 1; the stranger was blocked: %t", served, denied)
	}
	if !regexp.MustCompile(`^NAME .*\napi +` + network + ` +[\d.]+ +1/1\n$`).MatchString(out) {
		t.Errorf("want only the service api, with one ready backend:\n%s", out)
	}
	if got := hosts[0].dnet("service", "ls", "--balanced", "--format", "{{.Name}}"); got != "api" {
		t.Errorf("a template lists %q, want api", got)
	}
	if got := hosts[0].dnet("service", "ls", "--balanced", "--filter", "name=other"); strings.Contains(got, "api") {
		t.Errorf("the filter is ignored:\n%s", got)
	}
}

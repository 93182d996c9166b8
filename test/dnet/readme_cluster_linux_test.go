package dnet

import (
	"errors"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
)

// TestReadmeCluster runs the README's commands for three hosts, each on the host in its prompt.
func TestReadmeCluster(t *testing.T) {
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
	var allowed, denied bool
	for _, line := range regexp.MustCompile(`(?m)^host([1-3])\$ (.*)$`).FindAllStringSubmatch(string(readme), -1) {
		host, command := hosts[line[1][0]-'1'], strings.ReplaceAll(line[2], "dnet-1-...", join)
		out, err = host.typed(command)
		var exit *exec.ExitError
		switch {
		case strings.HasSuffix(command, "# times out") && errors.As(err, &exit) && exit.ExitCode() == curlTimedOut:
			denied = true
		case err != nil:
			t.Fatalf("%s: %v: %s", line[0], err, out)
		case strings.HasSuffix(command, "# allowed"):
			allowed = strings.Contains(out, "Directory listing for /")
		case strings.HasPrefix(command, "dnet cluster init"):
			join = joinLine(t, out)[3]
		}
	}
	if !allowed || !denied {
		t.Errorf("the client was served: %t; the stranger was blocked: %t", allowed, denied)
	}
	if !regexp.MustCompile(`^NAME .*\napi +app +[\d.]+ +1/1\n$`).MatchString(out) {
		t.Errorf("want only the service api, with one ready backend:\n%s", out)
	}
	if got := hosts[0].dnet("service", "ls", "--balanced", "--format", "{{.Name}}"); got != "api" {
		t.Errorf("a template lists %q, want api", got)
	}
	if got := hosts[0].dnet("service", "ls", "--balanced", "--filter", "name=other"); strings.Contains(got, "api") {
		t.Errorf("the filter is ignored:\n%s", got)
	}
}

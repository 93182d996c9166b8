package parity

import (
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "write the manual's page")

const pageFile = "../../docs/runtimes/docker-differences.md"

const pageText = `# Differences from Docker's bridge

<!-- Written by: go test ./test/parity -run TestPage -update -->

This page lists the differences between an [overlay network](docker.md#dnet-managed-networks) and a bridge network on Docker 28.
[More limits](docker.md#before-docker-28) apply to earlier versions. Docker 29 lists a container's exposed ports on an internal bridge network, but not on an internal overlay.

[A test](../../test/parity/doc.go) covers each network key of a Compose file, each network flag of ` + "`docker run` and `docker network`" + `, and each Compose command
that acts on containers. The test tries each of these settings on a bridge network and on an overlay network that spans two hosts. It then compares name resolution, reachability, client addresses and published ports.

| Settings tested | Equal | Refused | Different |
|---|---|---|---|
| %d | %d | %d | %d |

## Refused

On an overlay network, these settings fail with an error. The table omits the prefix of Docker's driver options, which is ` + "`com.docker.network.`" + `

| Setting | Why, and what to do |
|---|---|
%s
## Different

| Setting | Difference, and what to do |
|---|---|
%s`

// lines returns the manual's lines for the trials that have the given verdict, one line for each distinct note.
func lines(verdict string) (out string) {
	var notes []string
	settings := make(map[string][]string)
	for _, r := range table() {
		if r.verdict() != verdict {
			continue
		}
		note, setting := r.note, "`"+strings.ReplaceAll(r.rows, ", ", "`, `")+"`"
		if r.doctor != "" {
			note += " `dnet doctor` reports this case."
		}
		if strings.Contains(r.with, " ") {
			setting += " with " + r.with
		} else if r.with != "" {
			setting += " with `" + r.with + "`"
		}
		if !slices.Contains(notes, note) {
			notes = append(notes, note)
		}
		settings[note] = append(settings[note], setting)
	}
	for _, note := range notes {
		out += fmt.Sprintf("| %s | %s |\n", strings.Join(settings[note], "<br>"), note)
	}
	return out
}

// The manual's page must list the same differences that TestTable asserts.
func TestPage(t *testing.T) {
	for _, r := range table() {
		if (r.note != "") != (r.refused != "" || r.differs != "") {
			t.Errorf("%s: exactly the refusals and differences need a note", r.name())
		}
	}
	n := countRows(table())
	want := fmt.Sprintf(pageText, n["rows"], n["equal"]+n["mended"], n["refused"], n["different"], lines("refused"), lines("different"))
	if *update {
		check(t, os.WriteFile(pageFile, []byte(want), 0o644))
	}
	got, err := os.ReadFile(pageFile)
	check(t, err)
	if string(got) != want {
		t.Errorf("%s is out of date: run this test with -update", pageFile)
	}
}

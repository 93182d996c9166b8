package project

import (
	"fmt"
	"strings"
	"testing"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/versions"
)

func TestDirectoryWithTheProjectsName(t *testing.T) {
	for line, want := range map[string]string{
		"/srv/previews/${COMPOSE_PROJECT_NAME}": "/srv/previews/pr-7",
		"/srv/$COMPOSE_PROJECT_NAME/files":      "/srv/pr-7/files",
		"/srv/${COMPOSE_PROJECT_NAMES}":         "",
		"/srv/$COMPOSE_PROJECT_NAME_2":          "",
		"/${COMPOSE_PROJECT_NAME}":              "",
	} {
		if got := (File{Text: "h1\nproject: directory " + line}).FindHostDirectory("pr-7"); got != want {
			t.Errorf("%s becomes %q, want %q", line, got, want)
		}
	}
}

func TestRecordedLinesAreThoseOfTheFirstRelease(t *testing.T) {
	const text = "project: name shop # a\nh1 web # b\nproject : file a b.yaml\nproject: env-file .env\nproject: profile p\n" +
		"project: directory /srv/${COMPOSE_PROJECT_NAME}"

	file, err := File{Target: "staging", Text: text}.parse("shop")
	if got, want := file.formatForRecord(), "\nh1 web # b\n\n\n\nproject: directory /srv/shop"; got != want || err != nil {
		t.Errorf("the record has %q, want %q: %v", got, want, err)
	}
}

func TestRecordedHosts(t *testing.T) {
	members := []versions.Member{{ID: "1", Name: "h1"}, {ID: "2", Name: "h2"}, {ID: "3", Name: "h3"}}
	onH1 := map[string]versions.Member{"localhost": members[0], "here": members[0], "h1": members[0], "h2": members[1]}

	for _, test := range []struct {
		lines    string
		recorded map[string]versions.Member
		// machine is the name of the reader, and selfID its ID.
		machine, selfID, want string
	}{
		{"localhost;h2", onH1, "laptop", "", "localhost=ssh://h1 [1];h2= [2]"},
		{"localhost;h2", onH1, "h1", "1", "localhost= [1];h2= [2]"},
		{"localhost;h2", onH1, "h2", "2", "localhost=ssh://h1 [1];h2= [2]"},
		{"here=unix:///var/run/docker.sock", onH1, "laptop", "", "here=ssh://h1 [1]"},
		{"here=unix:///run/other.sock", onH1, "laptop", "", "here=ssh://h1/run/other.sock [1]"},
		{"h1", onH1, "h1", "", "h1=ssh://h1 [1]"}, // a laptop has the server's name

		// Release 0.9.0 has recorded these, with containers on h1 and h2.
		{"localhost;h2", nil, "laptop", "", "localhost=ssh://h1 [1];h2= [1 2 3]"},
		{"h1;root@h2", nil, "h1", "1", "h1= [1];root@h2= [1 2 3]"},
		{"localhost;alias", nil, "laptop", "", `it does not say which host "localhost" is; run up once in the project's directory`},
	} {
		file, _ := File{Text: strings.ReplaceAll(test.lines, ";", "\n")}.parse("shop")
		record := &versions.Record{Outline: &versions.Outline{Members: test.recorded}, Hosts: map[string]versions.Containers{"1": nil, "2": nil}}
		view := Viewpoint{Members: members, SelfID: test.selfID, IsHere: func(name string) bool { return name == "localhost" || name == test.machine }}

		lines, err := view.resolveLines(file.Hosts, record)
		got := strings.Join(lists.Map(lines, func(h Host) string {
			return fmt.Sprint(h.Name, "=", h.Address, " ", lists.Map(h.Members, func(m versions.Member) string { return m.ID }))
		}), ";")
		if err != nil {
			got = err.Error()
		}
		if got != test.want {
			t.Errorf("%s on %s becomes %s, want %s", test.lines, test.machine, got, test.want)
		}
	}
}

package project

import (
	"fmt"
	"strings"
	"testing"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/projecttest"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/versions"
	"github.com/docker/libnetwork/cmd/internal/sshlogin"
)

func TestAddressMeansOneSocket(t *testing.T) {
	for address, isValid := range map[string]bool{
		"unix:///run/docker.sock": true, "unix://run/docker.sock": false, "unix://": false, "http:///run/docker.sock": false,
	} {
		if _, err := ParseAddress(address); (err == nil) != isValid {
			t.Errorf("%s gives %v", address, err)
		}
	}

	h, err := parseHost("ssh://h1/run/a=b.sock")
	projecttest.Prints(t, "an address with an equals sign", fmt.Sprint(h.Name, " ", h.Address, " ", err), "h1 ssh://h1/run/a=b.sock <nil>")
}

func TestPasswordWithoutAUserIsHidden(t *testing.T) {
	if _, err := ParseAddress("ssh://:hunter2@h1"); err == nil || strings.Contains(err.Error(), "hunter2") {
		t.Errorf("the error is %v", err)
	}
}

func TestWithoutNamesAHostWithOrWithoutItsUser(t *testing.T) {
	for value, want := range map[string]bool{"root@h1": true, "h1": true, "h2": false} {
		if got := (Host{Name: "root@h1"}).IsExcused([]string{value}); got != want {
			t.Errorf("--without %s leaves out root@h1: %t", value, got)
		}
	}
}

func TestOnlySSHLinesAreLogins(t *testing.T) {
	logins, err := ListRemoteLogins("one=ssh://192.0.2.1\ntwo=tcp://192.0.2.2:2376\nthree=context")

	projecttest.Prints(t, "the error", err, "<nil>")
	projecttest.Prints(t, "the logins", lists.Map(logins, func(login sshlogin.Target) string { return login.Host }), "[192.0.2.1]")
}

// A line that led to the wrong machine would have "down" remove containers there.
func TestRecordedLineNeverMeansTheWrongMachine(t *testing.T) {
	const unknown = "unknown"

	members := []versions.Member{{ID: "1", Name: "h1"}, {ID: "2", Name: "h2"}}
	onH1 := map[string]versions.Member{"localhost": members[0], "h2": members[0]}

	// The reader's name is h2. The records without members are those of 0.9.0.
	for _, test := range []struct {
		lines    string
		recorded map[string]versions.Member
		view     Viewpoint
		want     string
	}{
		{"here=unix:///var/run/docker.sock;root@h2", nil, Viewpoint{Members: members, SelfID: "2"}, "ssh://h1"},
		{"localhost;h2=ssh://192.0.2.2", nil, Viewpoint{Members: members, SelfID: "2"}, "ssh://h1"},
		{"h2", nil, Viewpoint{Members: members, SelfID: "1"}, ""},
		{"h2", nil, Viewpoint{Members: members}, "ssh://h2"},
		{"h2=ssh://192.0.2.1", onH1, Viewpoint{Members: members, SelfID: "2"}, "ssh://192.0.2.1"},

		{"localhost", nil, Viewpoint{IsOwnRecord: true}, ""},
		{"localhost", nil, Viewpoint{}, unknown},
		{"localhost", nil, Viewpoint{IsOwnRecord: true, Members: members}, unknown},

		{"localhost", map[string]versions.Member{"localhost": members[1]}, Viewpoint{IsOwnRecord: true}, ""},
		{"localhost", map[string]versions.Member{"localhost": members[1]}, Viewpoint{IsOwnRecord: true, SelfID: "3"}, "ssh://h2"},
	} {
		file, _ := File{Text: strings.ReplaceAll(test.lines, ";", "\n")}.parse("shop")
		record := &versions.Record{Outline: &versions.Outline{Members: test.recorded}, Hosts: map[string]versions.Containers{"1": nil, "2": nil}}
		test.view.IsHere = func(name string) bool { return name == "localhost" || name == "h2" }

		got := unknown
		if lines, err := test.view.resolveLines(file.Hosts, record); err == nil {
			got = lines[0].Address
		}
		if got != test.want {
			t.Errorf("%+v: the first line has the address %q", test, got)
		}
	}
}

func TestListingReachesEachProjectsLocalhost(t *testing.T) {
	view := Viewpoint{IsHere: func(name string) bool { return name == "localhost" }}
	asked := Host{Name: "asked"}

	records := lists.Map([]string{"h1", "h2"}, func(name string) *versions.Record {
		members := map[string]versions.Member{"localhost": {ID: name, Name: name}}
		return &versions.Record{Outline: &versions.Outline{Project: "shop", Hosts: "localhost", Members: members}}
	})

	projecttest.Prints(t, "the hosts", JoinOutlines(asked, records, view).Hosts, "h1=ssh://h1\nh2=ssh://h2")
	projecttest.Prints(t, "the hosts without a record", JoinOutlines(asked, nil, view).Hosts, "asked")
}

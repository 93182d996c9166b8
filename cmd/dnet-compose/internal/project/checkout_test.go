package project

import (
	"fmt"
	"strings"
	"testing"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/projecttest"
)

func TestDirectoryLine(t *testing.T) {
	for lines, want := range map[string]string{
		"project: directory /srv/shop":                            "/srv/shop<nil>",
		" project : directory  /srv/my shop/ # a comment\r":       "/srv/my shop<nil>",
		"project: directory":                                      "compose.hosts:2: want an absolute path",
		"project: directory shop":                                 "want an absolute path",
		"project: directory ~/shop":                               "want an absolute path",
		"project: directory /srv":                                 "that only this project uses",
		"project: directory /srv/shop/..":                         "that only this project uses",
		"project: directory /run/shop":                            "that only this project uses",
		"project: directory /srv/$NAME":                           "no colon, variable or quotation mark",
		"project: directory /srv/shop\nproject: directory /srv/b": "compose.hosts:3: an earlier line",
	} {
		file, err := File{Text: "h1\n" + lines}.parse("shop")
		if got := file.HostDirectory + fmt.Sprint(err); !strings.Contains(got, want) || len(file.Hosts) != 1 {
			t.Errorf("%q: got %s and the hosts %v, want %s", lines, got, file.Hosts, want)
		}
	}
}

func TestStarterOutsideTheCluster(t *testing.T) {
	project := projecttest.Load(t, "services: {web: {image: web}}")
	placed := mustPlace(t, project, Starter(project, nil)+"root@192.0.2.1")

	projecttest.Prints(t, "the directory", placed.HostDirectory, "/srv/"+project.Name)
	projecttest.Prints(t, "the number of hosts", len(placed.Hosts), "1")
}

func TestDaemonAddress(t *testing.T) {
	for line, want := range map[string]string{
		"h1":                         "ssh://h1",
		"me@2001:db8::2":             "ssh://me@[2001:db8::2]",
		"far=ssh://root@192.0.2.2:2": "ssh://root@192.0.2.2:2",
		"far=tcp://192.0.2.2:2376":   "ssh://far",
	} {
		file, err := File{Text: line}.parse("shop")
		if err != nil {
			t.Fatal(err)
		}
		projecttest.Prints(t, line, file.Hosts[0].DaemonAddress(), want)
	}
}

package doctor

import (
	"strings"
	"testing"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/survey"
)

// What is one for the whole machine cannot be made bad in a namespace: here the numbers
// are given.
func TestChecksOfTheWholeMachine(t *testing.T) {
	able := []survey.Ability{{Name: "network namespaces", Present: true}, {Name: "connection tracking", Module: "nf_conntrack"}}
	for _, c := range []struct {
		check, level string
		machine      survey.Report
	}{
		{"connections", httpapi.LevelOK, survey.Report{Connections: 79, MaxConnections: 100}},
		{"connections", httpapi.LevelWarning, survey.Report{Connections: 80, MaxConnections: 100}},
		{"connections", httpapi.LevelError, survey.Report{Connections: 95, MaxConnections: 100}},
		{"connections", httpapi.LevelOK, survey.Report{}},
		{"kernel", httpapi.LevelError, survey.Report{Abilities: able}},
		{"kernel", httpapi.LevelWarning, survey.Report{Release: "5.4.0-216-generic"}},
		{"kernel", httpapi.LevelOK, survey.Report{Release: "5.10.0-35-amd64"}},
		{"kernel", httpapi.LevelOK, survey.Report{Abilities: able[:1]}},
		{"other-firewalls", httpapi.LevelInfo, survey.Report{Firewalld: true}},
		{"bridge-netfilter", httpapi.LevelInfo, survey.Report{Sysctls: map[string]string{diag.KeyBridged6: "1"}}},
		{"link-managers", httpapi.LevelWarning, survey.Report{Host: survey.Space{Links: []survey.Link{{Name: "br-1", Alias: "libnetwork 123 network/1", Manager: "NetworkManager"}}}}},
		{"link-managers", httpapi.LevelOK, survey.Report{Host: survey.Space{Links: []survey.Link{{Name: "eth0", Manager: "NetworkManager"}}}}},
		{"disk", httpapi.LevelError, survey.Report{Folders: []survey.Folder{{Path: "/data", ReadOnly: true}}}},
		{"disk", httpapi.LevelWarning, survey.Report{Folders: []survey.Folder{{Path: "/data", Available: 1 << 30, Files: 9999, FilesAvailable: 9}}}},
	} {
		x := &examination{Scene: diag.NewScene(engine.Records{}, &c.machine, "nftables"), dataDir: "/data", instance: "123"}
		found := false
		for _, f := range x.all() {
			if f.Check == c.check {
				found = found || f.Level == c.level
				if f.Level != c.level {
					t.Errorf("%s: %+v, want level %s", c.check, f, c.level)
				}
			}
		}
		if !found {
			t.Errorf("%s: not found", c.check)
		}
	}
}

func TestReserved(t *testing.T) {
	for list, want := range map[string]bool{"": false, "40000-40999": true, "1,40000-41000,50000": true, "40001-40999": false, "x-y": false} {
		if got := reserved(list, 40000, 40999); got != want {
			t.Errorf("%q: %v", list, got)
		}
	}
}

func TestEachCheckHasANameOfItsOwn(t *testing.T) {
	seen := map[string]bool{}
	for _, c := range new(examination).checks() {
		if seen[c.name] || c.fine == "" || strings.ToLower(c.name) != c.name {
			t.Errorf("check %q", c.name)
		}
		seen[c.name] = true
	}
}

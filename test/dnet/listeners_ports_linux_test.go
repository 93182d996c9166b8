package dnet

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/docker/libnetwork/test/fixture"
)

// portsWithoutRequests returns the open ports that the table of requests leaves out, each with what protects it.
func portsWithoutRequests() map[string]string {
	return map[string]string{
		"udp 4786": "WireGuard's keys: TestForgedEncryptedFrame",
		"udp 4787": "WireGuard's keys: TestForgedEncryptedFrame",
		"udp 4788": "VXLAN, which the firewall accepts only from hosts of the cluster: TestForgedEncryptedFrame",
		"udp 2391": "WireGuard's way to the relays, bound to the loopback interface",
	}
}

// wantPortsInTable compares the table with the sockets on the hosts, where only our programs run.
func (l *listening) wantPortsInTable(t *testing.T) {
	known, open := portsWithoutRequests(), make(map[string]bool)
	for _, row := range requests() {
		known[row.socket()] = row.name
	}
	for _, m := range []*machine{l.member, l.worker, l.administrator} {
		for line := range strings.Lines(run(t, m.host, "ss", "--listening", "--numeric", "--tcp", "--udp", "--no-header")) {
			fields := strings.Fields(line)
			protocol, local := fields[0], fields[4]
			socket := protocol + " " + local[strings.LastIndex(local, ":")+1:]
			open[socket] = true
			if known[socket] == "" {
				t.Errorf("%s %s is open, and the table of requests lacks it", protocol, local)
			}
		}
	}
	for _, row := range requests() {
		if row.port != noPort && !open[row.socket()] {
			t.Errorf("%s: ss does not list %s", row.name, row.socket())
		}
	}
}

func (r request) socket() string { return fmt.Sprint(r.protocol, " ", r.port) }

// listeningDirectories returns the directories whose code opens TCP or UDP ports, and why that needs no further row in the table.
func listeningDirectories() map[string]string {
	const inTable = "in the table"
	return map[string]string{
		"cmd/dnetd/internal/daemon":           inTable,
		"cmd/dnet-store":                      inTable,
		"cmd/dnet-relay":                      inTable,
		"cmd/internal/command":                inTable,
		"internal/cluster/membership/manager": inTable,
		"internal/cluster/membership":         "the join port of a host that is joining, which only sends a random text",
		"cmd/internal/setup":                  "checks that a port is free, and closes it",
		"internal/feature/dns":                "DNS, which has no credentials",
		"internal/kernel":                     "DNS inside containers, and published ports",
		"engine":                              "a program's own listeners inside its containers",
		"cmd/proxy":                           "published ports",
		"portmapper":                          "published ports",
		"internal/swarm/networkdb":            "Docker's gossip, with the swarm's keys",
		"diagnostic":                          "the legacy API's diagnostic server, which its caller starts",
		".":                                   "the legacy API's diagnostic server and resolver",
	}
}

// TestListenersInSource notices a port that only some option opens, which the daemons of TestListeners would not show.
func TestListenersInSource(t *testing.T) {
	listens := regexp.MustCompile(`\.(Listen(Packet)?\((\w+(\.\w+\(\))?, )?("(tcp|udp)|network,)|Listen(TCP|UDP|AndServe\w*)\(|Listen\(int\()`)
	found, known := make(map[string]bool), listeningDirectories()
	tree := os.DirFS("../..")
	fixture.OK(t, fs.WalkDir(tree, ".", func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && slices.Contains([]string{".git", "bin", "test", "testdata", "kerneltest", "diagtest"}, entry.Name()):
			return fs.SkipDir
		case !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go"):
			return nil
		}
		text, err := fs.ReadFile(tree, path)
		dir := filepath.Dir(path)
		if listens.Match(text) {
			found[dir] = true
			if known[dir] == "" {
				t.Errorf("%s opens a port: add it to the table of requests, and to docs/reference/ports.md", path)
			}
		}
		return err
	}))
	for dir := range known {
		if !found[dir] {
			t.Errorf("%s no longer opens a port", dir)
		}
	}
}

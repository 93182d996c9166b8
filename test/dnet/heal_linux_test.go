package dnet

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// flipAll changes a bit wherever the files that match a pattern have a text.
func flipAll(t *testing.T, pattern, text string) {
	t.Helper()
	files, _ := filepath.Glob(pattern) // the pattern is valid
	flipped, hits := []byte(text), 0
	flipped[0] ^= 1
	for _, file := range files {
		content, err := os.ReadFile(file)
		hits += bytes.Count(content, []byte(text))
		if err := errors.Join(err, os.WriteFile(file, bytes.ReplaceAll(content, []byte(text), flipped), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	if hits == 0 {
		t.Fatalf("no %s has %q", pattern, text)
	}
}

// Whatever has happened to its data, an etcd member gets it again from the other two. The first host's is the one that
// could begin an empty cluster.
func TestMemberHeals(t *testing.T) {
	kerneltest.NeedLong(t)
	beside(t, 3)
	hosts := newCluster(t, 3)
	one, two := hosts[0], hosts[1]
	store := one.folder + "/data/cluster/store"
	one.dnet("network", "create", "--driver", "overlay", "--encrypt=false", "--label", "mark=sentinel", "app")
	two.serve("app", "db")
	one.connect("app", "web")
	for _, m := range hosts {
		m.keep(3)
	}
	for _, fault := range []struct {
		name, logs string
		cause      func()
	}{
		{"a flipped bit in the log", "crc mismatch", func() { flipAll(t, store+"/member/wal/*.wal", "sentinel") }},
		{"a flipped bit in a record", "differs from that of the other two", func() { flipAll(t, store+"/member/snap/db", "sentinel") }},
		{"no data", "is missing", func() { run(t, one.host, "rm", "-r", store) }},
		{"no database", "", func() { run(t, one.host, "rm", store+"/member/snap/db") }},
		{"a truncated database", "", func() { run(t, one.host, "truncate", "--size=10000", store+"/member/snap/db") }},
	} {
		one.stop(syscall.SIGTERM)
		fault.cause()
		one.start()
		if fault.logs != "" {
			one.awaitLog("it is replaced", func() {})
			if _, line, _ := strings.Cut(one.daemon.log.String(), "the etcd member has exited"); !strings.Contains(strings.Split(line, "\n")[0], fault.logs) {
				t.Errorf("%s: the exit is not explained by %q:\n%s", fault.name, fault.logs, one.daemon.log)
			}
		}
		one.awaitFor(4*kerneltest.Limit, "a member after "+fault.name, func() error {
			log := one.daemon.log.String()
			if strings.LastIndex(log, "the etcd member is ready") <= max(strings.LastIndex(log, "has exited"), strings.LastIndex(log, "it is replaced")) {
				return errors.New("it is not ready")
			}
			return nil
		}, one.daemon.log)
		one.keep(3)
		one.wantMetrics("etcd_fault_tolerance 1")
		one.await("the other host after "+fault.name, func() error { return one.fetch("web", "db") }, one.daemon.log)
	}
	hosts[2].stop(syscall.SIGKILL) // quorum now needs the first
	one.awaitCreate("after")
	hosts[2].start()
}

// All hosts boot at new addresses. One recovers the cluster, and the others join it again and become etcd members.
func TestRenumberedClusterIsRecovered(t *testing.T) {
	kerneltest.NeedLong(t)
	beside(t, 3)
	hosts := newCluster(t, 3)
	one, two := hosts[0], hosts[1]
	one.dnet("network", "create", "--driver", "overlay", "--encrypt=false", "app")
	two.has("app")
	two.serve("app", "db")
	one.connect("app", "web")
	for _, m := range hosts {
		m.keep(3)
	}
	for _, m := range hosts {
		m.stop(syscall.SIGKILL)
	}
	for i, m := range hosts {
		m.move(fmt.Sprint("192.0.2.", i+1), fmt.Sprint("192.0.2.", i+101))
		run(t, m.host, "rm", m.folder+"/run/cluster-boot")
		m.start()
	}
	one.awaitOutput("no longer has its cluster address 192.0.2.1", "doctor")
	one.dnet("cluster", "recover")
	line := joinLine(t, one.dnet("cluster", "token"))
	for _, m := range hosts[1:] {
		m.dnet(line...)
	}
	one.await("the container that was connected before", func() error { return one.fetch("web", "db") }, one.daemon.log)
	for _, m := range hosts {
		m.keep(3)
	}
	one.stop(syscall.SIGKILL)
	two.awaitCreate("after")
	one.start()
	one.has("after")
}

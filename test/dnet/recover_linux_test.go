package dnet

import (
	"errors"
	"fmt"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// awaitOutput runs a command until it prints a text, whatever its exit status. It pauses, since doctor is expensive.
func (m *machine) awaitOutput(text string, arguments ...string) {
	m.t.Helper()
	m.await(fmt.Sprintf("%q from %q", text, arguments), func() error {
		if out, err := m.try(arguments...); !strings.Contains(out, text) {
			time.Sleep(time.Second)
			return fmt.Errorf("%w: %s", err, out)
		}
		return nil
	}, m.daemon.log)
}

// awaitLog waits until the daemon has logged a text, and calls meanwhile each second until then.
func (m *machine) awaitLog(text string, meanwhile func()) {
	m.t.Helper()
	m.awaitFor(4*kerneltest.Limit, "the log to say "+text, func() error {
		if strings.Contains(m.daemon.log.String(), text) {
			return nil
		}
		meanwhile()
		time.Sleep(time.Second)
		return errors.New("it does not")
	}, m.daemon.log)
}

// wantMetrics waits until the daemon's metrics have all these lines.
func (m *machine) wantMetrics(lines ...string) {
	m.t.Helper()
	m.await("metrics", func() error {
		out, err := exec.Command("curl", "--silent", "--noproxy", "*", "--unix-socket", m.socket, "http://dnet/metrics").Output()
		for _, line := range lines {
			if !strings.Contains(string(out), "\nlibnetwork_"+line) {
				return fmt.Errorf("no %s: %w", line, err)
			}
		}
		return nil
	}, m.daemon.log)
}

// Two of three etcd members are lost. The third goes on alone, and the other two follow it when they return together.
func TestClusterIsRecovered(t *testing.T) {
	beside(t, 3)
	hosts := newCluster(t, 3)
	one, two, three := hosts[0], hosts[1], hosts[2]
	one.dnet("network", "create", "--driver", "overlay", "--encrypt=false", "app")
	one.serve("app", "db")
	three.connect("app", "web")
	for _, m := range hosts {
		m.awaitLog("the etcd member is ready", func() {})
		m.keep(3)
	}
	three.awaitOutput("dnet cluster join", "cluster", "token")
	three.await("the other host", func() error { return three.fetch("web", "db") }, three.daemon.log)
	three.wantMetrics("etcd_fault_tolerance 1", `etcd_alarm{alarm="NOSPACE"} 0`, `etcd_quota_bytes{member="192.0.2.1"} 1.07`, "cluster_certificate_expiry")
	three.refuse("the cluster has quorum", "cluster", "recover")

	for _, m := range hosts[:2] {
		m.stop(syscall.SIGKILL)
	}
	three.awaitOutput("etcd member at 192.0.2.2 is unavailable", "doctor")
	if out := three.dnet("cluster", "recover"); !strings.Contains(out, "host at 192.0.2.1 rejoins") {
		t.Errorf("recover says %s", out)
	}
	if out := three.dnet("cluster", "ls"); strings.Contains(out, "no quorum") {
		t.Errorf("right after the recovery, the hosts are:\n%s", out)
	}
	three.await("the container that was connected before", func() error { return three.fetch("web", "db") }, three.daemon.log)
	three.await("a change", func() error {
		_, err := three.try("cluster", "rm", "--force", "rack2")
		return err
	}, three.daemon.log)
	three.dnet("network", "create", "--driver", "overlay", "--encrypt=false", "after")

	// They have a quorum of the old cluster, in which the second is still a host.
	two.start()
	one.start()
	one.has("after")
	two.awaitOutput("was removed from the cluster", "network", "create", "--driver", "overlay", "--encrypt=false", "after")
	two.refuse("was removed from the cluster", "cluster", "recover")
	two.awaitOutput(`fix: to join again, run "dnet cluster leave --force"`, "doctor")
	one.dnet("container", "create", "late")
	one.await("a change on a host that has returned", func() error { _, err := one.try("network", "connect", "app", "late"); return err }, one.daemon.log)
	three.await("its container", func() error { return three.ping("web", "late") }, three.daemon.log)
	for _, m := range hosts[:2] { // before the store ends, which they would wait for
		m.dnet("cluster", "leave", "--force")
	}
}

// An etcd member applies its own removal, and the other hosts are lost before its daemon has set its data aside. Only the
// removed host has the cluster's data.
func TestRemovedMemberRecovers(t *testing.T) {
	kerneltest.NeedLong(t)
	beside(t, 3)
	hosts := newCluster(t, 3)
	hosts[0].dnet("network", "create", "--driver", "overlay", "--encrypt=false", "app")
	for _, m := range hosts {
		m.awaitLog("the etcd member is ready", func() {})
		m.keep(3)
	}

	// Only the leader is certain to learn that its removal is committed.
	var leader int
	hosts[0].await("an etcd leader", func() error {
		if leader = slices.IndexFunc(hosts, func(m *machine) bool { return m.etcdMetric("is_leader") == 1 }); leader < 0 {
			return errors.New("there is none")
		}
		return nil
	}, hosts[0].daemon.log)
	removed := hosts[leader]
	others := slices.Delete(slices.Clone(hosts), leader, leader+1)

	if err := removed.daemon.Process.Signal(syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	others[0].dnet("cluster", "rm", "--force", fmt.Sprint("rack", leader+1))
	for _, m := range others {
		m.stop(syscall.SIGKILL)
		run(t, m.host, "ip", "link", "set", "eth0", "down")
	}
	removed.stop(syscall.SIGKILL)
	removed.start()

	removed.prints("recovered the cluster", "cluster", "recover")
	removed.has("app")
	removed.dnet("network", "create", "--driver", "overlay", "--encrypt=false", "after")
}

// The only etcd member is lost. The other host restores a backup, and its containers stay connected.
func TestSurvivorRestores(t *testing.T) {
	beside(t, 2)
	hosts := newCluster(t, 2)
	one, two := hosts[0], hosts[1]
	one.dnet("network", "create", "--driver", "overlay", "--encrypt=false", "app")
	two.connect("app", "web")
	kerneltest.Serve(t, two.dnet("sandbox", "key", "web"), "web", 80)
	backup := one.folder + "/backup"
	one.dnet("cluster", "backup", backup)
	two.refuse("the cluster has quorum", "cluster", "restore", backup)
	one.refuse("dnet cluster recover", "cluster", "restore", backup)
	wantAlarmCleared(t, one)
	one.stop(syscall.SIGKILL)
	joinLine(t, two.dnet("cluster", "restore", backup))
	two.connect("app", "late")
	two.await("the container from before", func() error { return two.fetch("late", "web") }, two.daemon.log)
}

// In a cluster of two hosts, the only etcd member is lost, and there is no manual backup. The other host must be able to
// recover, and the lost host must rejoin it when it returns.
func TestSecondHostRecovers(t *testing.T) {
	kerneltest.NeedLong(t)
	beside(t, 2)
	hosts := newCluster(t, 2)
	one, two := hosts[0], hosts[1]
	one.dnet("network", "create", "--driver", "overlay", "--encrypt=false", "--subnet", "10.9.0.0/24", "app")
	one.connect("app", "client")
	two.connect("app", "web")
	kerneltest.Serve(t, two.dnet("sandbox", "key", "web"), "web", 80)
	one.dnet("service", "create", "front.app")
	one.dnet("policy", "create", "kept.app", "--to", "name=none", "--from", "none")
	two.awaitOutput("app (services: 1, policies: 1)", "cluster", "restore", "--dry-run", string(two.membership().Standby()))
	two.stop(syscall.SIGTERM)
	one.dnet("policy", "create", "missed.app", "--to", "name=none", "--from", "none")
	one.createUnused("aside")
	one.connect("app", "early", "--ip", "10.9.0.200")
	one.stop(syscall.SIGTERM)
	two.start()
	two.refuse("still answers", "cluster", "recover")
	run(t, one.host, "ip", "link", "set", "eth0", "down")
	two.prints("host at 192.0.2.1 rejoins", "cluster", "recover")
	two.hasPolicies("kept")
	two.connect("app", "late", "--ip", "10.9.0.200")
	two.dnet("policy", "create", "later.app", "--to", "name=none", "--from", "none")

	one.powerOn()
	for _, m := range hosts {
		m.hasPolicies("kept", "later", "missed")
	}
	one.says("has changes that the cluster lacks: network aside", "doctor")
	one.await("the container on the other host", func() error { return one.fetch("client", "web") }, one.daemon.log)
	one.says(`Restart container "early" on this host`, "doctor")
	two.says(`Restart container "early" on host "rack1"`, "doctor")
	for _, m := range hosts {
		if out, _ := m.try("doctor"); strings.Contains(out, "MAC address") || strings.Contains(out, "packet loss") {
			t.Errorf("doctor blames a symptom of the address that is held twice:\n%s", out)
		}
	}
	one.awaitOutput("app (services: 1, policies: 3)", "cluster", "restore", "--dry-run", string(one.membership().Standby()))
	one.dnet("cluster", "leave", "--force")
}

// wantAlarmCleared raises etcd's alarm NOSPACE on a member that has room.
func wantAlarmCleared(t *testing.T, m *machine) {
	t.Helper()
	raise := &pb.AlarmRequest{Action: pb.AlarmRequest_ACTIVATE, Alarm: pb.AlarmType_NOSPACE}
	client := newIntruder(m, t).store
	if _, err := pb.NewMaintenanceClient(client.ActiveConnection()).Alarm(t.Context(), raise, grpc.WaitForReady(true)); err != nil {
		t.Fatal(err)
	}
	m.awaitLog("cleared the alarm NOSPACE", func() {})
	if _, err := client.Put(t.Context(), "after", "the alarm"); err != nil {
		t.Error(err)
	}
}

// A copy of a host's disk boots at another address. It stays out while the original runs, and takes its place once that is gone.
func TestCloneStaysOut(t *testing.T) {
	beside(t, 3)
	hosts := newHosts(t, 3)
	one, two, clone := hosts[0], hosts[1], hosts[2]
	clone.stop(syscall.SIGTERM)
	two.dnet(joinLine(t, one.dnet("cluster", "init"))...)
	two.stop(syscall.SIGTERM)
	run(t, clone.host, "rm", "-r", clone.folder+"/data")
	run(t, clone.host, "cp", "-a", two.folder+"/data", clone.folder+"/data")
	two.start()
	one.dnet("network", "create", "--driver", "overlay", "app")
	two.has("app")
	two.serve("app", "db")
	one.connect("app", "web")
	reach := func() { one.await("the original", func() error { return one.fetch("web", "db") }, one.daemon.log) }
	reach()

	const verdict = "is a clone of the running host at 192.0.2.2"
	clone.start()
	clone.awaitLog(verdict, func() {})
	clone.awaitOutput(verdict, "doctor")
	clone.refuse(verdict, "network", "create", "--driver", "overlay", "more")
	clone.refuse(verdict, "cluster", "leave")
	reach()

	two.stop(syscall.SIGKILL)
	if kerneltest.Count(0, 1) > 0 { // only the tunnel of the original answers
		clone.stop(syscall.SIGKILL)
		clone.start()
		clone.awaitLog(verdict, reach)
		reach()
	}
	if out := one.dnet("cluster", "ls"); strings.Contains(out, "192.0.2.3") {
		t.Errorf("the clone has published its address:\n%s", out)
	}

	run(t, two.host, "ip", "link", "set", "eth0", "down")
	// Hosts of a test share /run, where WireGuard in user space has a socket for each link name.
	run(t, two.host, "ip", "link", "del", regexp.MustCompile(`wg-\w+`).FindString(run(t, two.host, "ip", "-brief", "link")))
	clone.stop(syscall.SIGKILL)
	clone.start()
	clone.awaitLog("this host is not a clone", func() {})
	clone.connect("app", "moved")
	one.await("the host that has moved", func() error { return one.ping("web", "moved") }, clone.daemon.log)
}

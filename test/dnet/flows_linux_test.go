package dnet

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// follower is a running "dnet flows --follow".
type follower struct {
	*exec.Cmd
	m   *machine
	log *kerneltest.Log
}

// followFlows returns when the daemon records for the follower.
func (m *machine) followFlows(arguments ...string) *follower {
	m.t.Helper()
	f := &follower{Cmd: exec.Command(program(m.t), append([]string{"flows", "--follow"}, arguments...)...), m: m, log: &kerneltest.Log{}}
	f.Env, f.Stdout = append(os.Environ(), "DNET_HOST=unix://"+m.socket), f.log.File(m.t)
	f.Stderr = f.Stdout
	if err := f.Start(); err != nil {
		m.t.Fatal(err)
	}
	m.t.Cleanup(f.stop)
	m.awaitTracing(true)
	return f
}

func (f *follower) stop() {
	_ = f.Process.Signal(syscall.SIGINT) // it may have been stopped before
	_ = f.Wait()
}

func (f *follower) prints(lines ...string) {
	f.m.t.Helper()
	f.m.await("the follower's lines", func() error { return hasAll(f.log.String(), lines) }, f.m.daemon.log)
}

func hasAll(text string, parts []string) error {
	for _, part := range parts {
		if !strings.Contains(text, part) {
			return fmt.Errorf("want %q in\n%s", part, text)
		}
	}
	return nil
}

// listsFlows waits until "dnet flows" prints all these, and returns its output.
func (m *machine) listsFlows(lines ...string) (out string) {
	m.t.Helper()
	m.await("flows", func() error { out = m.dnet("flows"); return hasAll(out+"\n", lines) }, m.daemon.log)
	return out
}

func (m *machine) tracing() bool {
	return strings.Contains(run(m.t, m.host, "nft", "list", "tables"), "-flows.")
}

func (m *machine) awaitTracing(want bool) {
	m.t.Helper()
	m.await("the table for recordings", func() error {
		if m.tracing() != want {
			return fmt.Errorf("want that it exists: %v", want)
		}
		return nil
	}, m.daemon.log)
}

func TestFlows(t *testing.T) {
	for _, backend := range []string{"nftables", "iptables"}[:kerneltest.Count(1, 2)] {
		t.Run(backend, func(t *testing.T) {
			beside(t, 1)
			m := newMachine(t, kerneltest.NewNamespace(t))
			m.settings = fmt.Sprintf("firewallbackend = %q\n", backend)
			m.start()
			m.dnet("network", "create", "--subnet", "10.7.0.0/24", "--subnet", "fd07::/64", "shop")
			for _, name := range []string{"db", "web", "other"} {
				m.labeled("shop", name, name)
			}
			m.dnet("policy", "create", "db.shop", "--to", "app=db", "--from", "app=web")
			wantDropsWithoutRecording(t, m)
			wantConnections(t, m)
			wantRecordingsToEnd(t, m)
		})
	}
}

func wantDropsWithoutRecording(t *testing.T, m *machine) {
	db := m.address("shop", "db")
	m.reaches("web", db, true)
	m.reaches("other", db, false)
	if out := m.listsFlows("other -> db:80  dropped by db.shop\n", "other -> db:80/udp  dropped by db.shop\n"); strings.Contains(out, "web") || m.tracing() {
		t.Errorf("connections are recorded unasked:\n%s", out)
	}
	// This port is entered by another network, so the bridge of the policy's own never sees the client.
	m.dnet("network", "create", "--subnet", "10.6.0.0/24", "front")
	m.dnet("container", "create", "public", "--publish", "8080:80")
	m.dnet("network", "connect", "--label", "app=db", "shop", "public")
	m.dnet("network", "connect", "--priority", "1", "front", "public")
	kerneltest.Serve(t, m.dnet("sandbox", "key", "public"), "public", 80)
	if _, err := kerneltest.Ask(m.host, "tcp", "10.6.0.1:8080", unanswered); err == nil {
		t.Error("the published port is open")
	}
	m.listsFlows("host -> public:80  dropped by db.shop\n")
	c := m.client()
	defer c.Close()
	var metrics strings.Builder
	err := c.Metrics(t.Context(), &metrics)
	if counter := `libnetwork_policy_denied_packets_total{network="shop",policy="db",verdict="dropped"} `; err != nil ||
		!strings.Contains(metrics.String(), counter) || strings.Contains(metrics.String(), counter+"0") {
		t.Errorf("metrics: %v\n%s", err, &metrics)
	}
	for _, bad := range [][]string{{"--verdict", "lost"}, {"--for", "app"}, {"--since", "-1m"}, {"record", "--duration", "169h"}} {
		if out, err := m.try(append([]string{"flows"}, bad...)...); err == nil || !strings.Contains(out, "want") {
			t.Errorf("flows %q: %v: %s", bad, err, out)
		}
	}
}

func wantConnections(t *testing.T, m *machine) {
	db, web := m.address("shop", "db"), m.address("shop", "web")
	f := m.followFlows("--container", "web")
	m.dnet("container", "create", "api1")
	m.dnet("network", "connect", "--service", "api", "shop", "api1")
	kerneltest.Serve(t, m.dnet("sandbox", "key", "api1"), "api1", 80)
	kerneltest.Serve(t, m.host, "host", 80)
	m.reaches("web", db, true)
	m.reaches("web", m.address("shop", "api"), true)
	m.reaches("web", "[fd07::1]", true)
	m.reaches("other", web, true)
	m.reaches("other", m.address("shop", "api1"), true)
	if _, err := kerneltest.Ask(m.host, "tcp", web+":80", kerneltest.Limit); err != nil {
		t.Error(err)
	}
	f.prints("web -> db:80  allowed by db.shop\n", "web -> db:80/udp  allowed by db.shop\n", "web -> api:80 (backend api1)  allowed\n",
		"web -> host:80/udp  allowed\n", "other -> web:80  allowed\n", "host -> web:80  allowed\n")
	// Replies are no flows, and other containers are not recorded.
	var all []httpapi.Flow
	if out := m.dnet("flows", "--verdict", "allowed", "--format", "json"); json.Unmarshal([]byte(out), &all) != nil || len(all) != 9 {
		t.Errorf("want 9 flows in\n%s", m.dnet("flows"))
	}
	if out := m.dnet("repair", "--dry-run"); strings.Contains(out, "trace") {
		t.Errorf("repair would undo the recording: %s", out)
	}
	if !strings.Contains(m.settings, "iptables") { // the nft program cannot load its own listing of those rules
		wantSavedRulesetToLoad(t, m)
	}
	f.stop()
	if m.tracing() {
		t.Error("the recording outlives its follower")
	}
}

// wantSavedRulesetToLoad boots with a ruleset that was saved during a recording. Nothing may record then.
func wantSavedRulesetToLoad(t *testing.T, m *machine) {
	booted, saved := kerneltest.NewNamespace(t), filepath.Join(t.TempDir(), "nftables.conf")
	if err := os.WriteFile(saved, []byte(run(t, m.host, "nft", "list", "ruleset")), 0o600); err != nil {
		t.Fatal(err)
	}
	run(t, booted, "nft", "-f", saved)
	if strings.Contains(run(t, booted, "nft", "list", "tables"), "-flows.") {
		t.Error("the saved ruleset records")
	}
}

func wantRecordingsToEnd(t *testing.T, m *machine) {
	db := m.address("shop", "db")
	m.dnet("flows", "record", "--for", "app=job")
	if m.tracing() {
		t.Error("containers that no recording selects are traced")
	}
	m.labeled("shop", "job", "job")
	m.reaches("job", m.address("shop", "web"), true)
	m.dnet("container", "rm", "--force", "job")
	m.listsFlows("job -> web:80  allowed\n")
	if m.tracing() {
		t.Error("a deleted container is traced")
	}
	m.dnet("flows", "stop")
	m.dnet("flows", "record", "--duration", "1s")
	m.awaitTracing(false)

	f, other := m.followFlows(), m.dnet("sandbox", "key", "other")
	// A follower survives the loss of the daemon only after its first report.
	m.reaches("web", m.address("shop", "other"), true)
	f.prints("web -> other:80  allowed\n")
	m.stop(syscall.SIGKILL)
	if m.tracing() {
		t.Error("the recording outlives its daemon")
	}
	if _, err := kerneltest.Ask(other, "tcp", db+":80", unanswered); err == nil {
		t.Error("without a reader of the log, the policy lets packets in")
	}
	m.start()
	m.awaitTracing(true)
	run(t, m.host, "nft", "flush", "ruleset")
	m.reaches("db", m.address("shop", "other"), true)
	f.prints("db -> other:80  allowed\n")
}

// A policy of an overlay network drops a client of a service's published port on the backend's host, whichever host it came to.
func TestFlowsOfPublishedService(t *testing.T) {
	beside(t, 2)
	hosts := newCluster(t, 2)
	one, two := hosts[0], hosts[1]
	client := outside(t, one)
	one.dnet("network", "create", "--driver", "overlay", "app")
	one.dnet("service", "create", "--publish", "8080:80", "--publish", "8081:81", "web.app")
	one.connect("app", "backend", "--service", "web", "--label", "app=web")
	kerneltest.Serve(t, one.dnet("sandbox", "key", "backend"), "backend", 80)
	two.answeredBy(client, "192.0.2.2:8080", "backend")
	one.dnet("policy", "create", "web.app", "--to", "app=web", "--from", "10.99.0.0/24")
	for address, port := range map[string]string{"192.0.2.1:8080": "80", "192.0.2.2:8081": "81"} {
		one.await("the drop", func() error {
			if _, err := kerneltest.Ask(client, "tcp", address, unanswered); err == nil {
				t.Errorf("%s is open", address)
			}
			return hasAll(two.dnet("flows"), []string{" -> web:" + port + " (backend backend", "dropped by web.app"})
		}, one.daemon.log)
	}
	if out := one.dnet("repair", "--dry-run"); strings.Contains(out, "published services") {
		t.Errorf("the counters of the log are taken for drift: %s", out)
	}
}

func TestFlowsOfCluster(t *testing.T) {
	beside(t, 2)
	hosts := newCluster(t, 2)
	one, two := hosts[0], hosts[1]
	one.dnet("network", "create", "--driver", "overlay", "--encrypt=false", "app")
	one.labeled("app", "web", "web")
	one.labeled("app", "stranger", "stranger")
	two.labeled("app", "db", "db")
	two.dnet("network", "create", "private")
	two.labeled("private", "secret", "secret")
	two.labeled("private", "hidden", "hidden")
	one.dnet("policy", "create", "db.app", "--to", "app=db", "--from", "app=web")
	db := two.address("app", "db")
	two.settle()
	two.dnet("flows", "record", "--local", "--container", "secret")
	one.dnet("flows", "record")
	two.reaches("secret", two.address("private", "hidden"), true)
	one.reaches("web", db, true)
	one.reaches("stranger", db, false)
	two.listsFlows("secret -> hidden:80  allowed\n")
	out := one.listsFlows("web -> db:80 (rack1 to rack2)  allowed by db.app", "stranger -> db:80 (rack1 to rack2)  dropped by db.app")
	if strings.Count(out, " -> ") != 4 {
		t.Errorf("want each flow once, and none of local networks:\n%s", out)
	}
	two.stop(syscall.SIGKILL)
	one.listsFlows("web -> db:80 (rack1 to rack2)", `host "rack2" is left out`)
	two.start()
}

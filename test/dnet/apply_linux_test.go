package dnet

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
)

// declares writes a declaration of the owner "shop" and returns its path.
func (m *machine) declares(text string) string {
	m.t.Helper()
	file := filepath.Join(m.folder, "shop.yaml")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		m.t.Fatal(err)
	}
	return file
}

const (
	blue = `
networks:
  shop: {ipam: {config: [{subnet: 10.9.0.0/24}]}}
containers:
  blue: {networks: {shop: {aliases: [web], ports: ["8080:80"]}}}
  green: {networks: {shop: }}
`
	green = `
networks:
  shop:
  back: {internal: true}
services:
  web: {network: back, ipv4_address: 10.7.0.200}
containers:
  blue: {networks: {shop: }}
  green: {networks: {shop: {ports: ["8080:80"]}, back: {service: web}}}
`
)

// TestApply: while a port goes from one container to another by a file, no client is refused, and no connection is cut.
func TestApply(t *testing.T) {
	beside(t, 1)
	lan := kerneltest.NewLan(t)
	m := newMachine(t, lan.Host)
	m.start()
	for _, name := range []string{"blue", "green"} {
		m.dnet("container", "create", name)
		echo(t, m.dnet("sandbox", "key", name), name)
	}
	answer := func() string {
		t.Helper()
		c, err := dialEcho(lan.Neighbor, kerneltest.HostIPv4+":8080")
		if err != nil {
			t.Error(err)
			return ""
		}
		defer c.Close() //nolint:errcheck // the answer is there
		return c.by
	}
	first := strings.ReplaceAll(green, "back: {internal: true}", "back: {ipam: {config: [{subnet: 10.7.0.0/24}]}}")
	m.dnet("apply", "-f", m.declares(blue))
	if got := answer(); got != "blue" {
		t.Errorf("%q answers, want blue", got)
	}
	if got := m.dnet("exec", "green", "--", "getent", "hosts", "web"); !strings.HasPrefix(got, "10.9.0.") {
		t.Errorf("the alias is at %s", got)
	}

	open, err := dialEcho(lan.Neighbor, kerneltest.HostIPv4+":8080")
	if err != nil {
		t.Fatal(err)
	}
	defer open.Close() //nolint:errcheck // the test is over
	var group sync.WaitGroup
	ctx, stop := context.WithCancel(t.Context())
	var asked atomic.Int64
	group.Go(func() {
		for ctx.Err() == nil {
			if name := answer(); name != "blue" && name != "green" {
				t.Errorf("%q answers", name)
			}
			asked.Add(1)
		}
	})
	for round := range int64(5) {
		fixture.Eventually(t, "the client keeps connecting", func() bool { return asked.Load() >= 4*(round+1) })
		m.dnet("apply", "-f", m.declares(first))
		if got := answer(); got != "green" {
			t.Errorf("%q answers, want green", got)
		}
		if err := errors.Join(open.SetDeadline(time.Now().Add(kerneltest.Limit)), open.ask()); err != nil {
			t.Errorf("a connection from before the port moved: %v", err)
		}
		m.dnet("apply", "-f", m.declares(blue))
	}
	stop()
	group.Wait()
	t.Logf("%d connections while a port went to another container 10 times", asked.Load())
	m.dnet("diff", "-f", m.declares(blue))
	m.dnet("apply", "-f", m.declares(first))
	if got := m.dnet("exec", "green", "--", "getent", "ahostsv4", "web"); !strings.HasPrefix(got, "10.7.0.200") {
		t.Errorf("the service is at %s", got)
	}
	// What is printed changes nothing.
	m.dnet("diff", "-f", m.declares(m.dnet("get")))
	m.dnet("diff", "-f", m.declares(m.dnet("get", "--owner", "shop")))
	m.dnet("apply", "-f", m.declares("networks: {}"))
	if left := m.dnet("get", "--owner", "shop"); left != "{}" {
		t.Errorf("left: %s", left)
	}
}

// TestApplyKilled kills the daemon while it makes one declaration of another: after the restart one of them is true, and never a mixture.
// KILLS is how often.
func TestApplyKilled(t *testing.T) {
	beside(t, 1)
	kills, err := strconv.Atoi(os.Getenv("KILLS"))
	if err != nil {
		kills = kerneltest.Count(5, 10)
	}
	m := newMachine(t, kerneltest.NewLan(t).Host)
	m.start()
	for _, name := range []string{"blue", "green"} {
		m.dnet("container", "create", name)
	}
	texts := []string{blue, strings.ReplaceAll(green, "back: {internal: true}", "back: {ipam: {config: [{subnet: 10.7.0.0/24}]}}")}
	begin := time.Now()
	m.dnet("apply", "-f", m.declares(texts[0]))
	took := time.Since(begin)
	state, states := 0, [2]int{}
	for range kills {
		other := m.declares(texts[1-state])
		var group sync.WaitGroup
		group.Go(func() { _, _ = m.try("apply", "-f", other) })
		time.Sleep(rand.N(took))
		m.stop(syscall.SIGKILL)
		group.Wait()
		m.daemon = nil
		m.start()
		is := -1
		var differences []string
		for i, text := range texts {
			out, err := m.try("diff", "-f", m.declares(text))
			if err == nil {
				is = i
			}
			differences = append(differences, out)
		}
		if is < 0 {
			t.Fatalf("neither the old nor the new declaration is true:\n%s", strings.Join(differences, "\n"))
		}
		if is != state {
			states[1]++
		} else {
			states[0]++
		}
		state = is
		m.await("the repair", func() error {
			if out := m.dnet("repair", "--dry-run", "--format", "{{len .Differences}}"); !strings.HasSuffix(out, "0") {
				return fmt.Errorf("there is something to repair: %s", out)
			}
			return nil
		}, m.daemon.log)
	}
	t.Logf("after %d kills, within %v of the command: the old state %d times, the new one %d times", kills, took, states[0], states[1])
}

// TestApplyConfirmed: a declaration that nobody confirms goes back by itself, also if the daemon is killed meanwhile.
func TestApplyConfirmed(t *testing.T) {
	beside(t, 1)
	m := newMachine(t, kerneltest.NewLan(t).Host)
	m.start()
	for _, name := range []string{"blue", "green"} {
		m.dnet("container", "create", name)
	}
	next := strings.ReplaceAll(green, "back: {internal: true}", "back: {ipam: {config: [{subnet: 10.7.0.0/24}]}}")
	m.dnet("apply", "-f", m.declares(blue))
	is := func(what, text string) {
		t.Helper()
		m.await(what, func() error {
			_, err := m.try("diff", "-f", m.declares(text))
			return err
		}, m.daemon.log)
	}
	// No command has to beat a deadline: a later declaration shortens the hour, and keeps the state to roll back to.
	m.dnet("apply", "-f", m.declares(next), "--confirm", "1h")
	m.dnet("diff", "-f", m.declares(next))
	m.dnet("apply", "-f", m.declares(next), "--confirm", "100ms")
	is("the old state", blue)

	m.dnet("apply", "-f", m.declares(next), "--confirm", "1s")
	expired := time.Now().Add(time.Second)
	m.stop(syscall.SIGKILL)
	m.daemon = nil
	time.Sleep(time.Until(expired))
	m.start()
	is("the old state after a crash", blue)

	m.dnet("apply", "-f", m.declares(next), "--confirm", "1h")
	m.dnet("apply", "-f", m.declares(next), "--confirmed")
	m.refuse("nothing to confirm", "apply", "--owner", "shop", "--confirmed")
	m.dnet("diff", "-f", m.declares(next))
	m.dnet("apply", "-f", m.declares(blue), "--confirm", "100ms")
	is("the rollback to what was confirmed", next)
}

// TestApplyOnHosts: one host declares a network of all hosts and a service with a published port, and others declare members.
func TestApplyOnHosts(t *testing.T) {
	beside(t, 3)
	hosts := newCluster(t, 3)
	client := outside(t, hosts[0])
	const app = "networks: {app: {driver: overlay, enable_ipv6: true}}\nservices: {web: {network: app, ports: [%s]}}"
	apply := func(m *machine, owner, text string) {
		t.Helper()
		file := m.declares(text)
		m.dnet("apply", "--owner", owner, "-f", file)
		m.dnet("diff", "--owner", owner, "-f", file)
	}
	apply(hosts[0], "app", fmt.Sprintf(app, "8080:80"))
	for i, m := range hosts[1:] {
		name := fmt.Sprint("member", i+2)
		m.dnet("container", "create", name)
		kerneltest.Serve(t, m.dnet("sandbox", "key", name), name, 80)
		m.settle()
		apply(m, "members", "containers: {"+name+": {networks: {app: {service: web}}}}")
	}
	wantMembers(t, hosts, client, "tcp", "192.0.2.%d", 8080, "member2", "member3")
	apply(hosts[0], "app", fmt.Sprintf(app, "8081:80"))
	wantMembers(t, hosts, client, "tcp", "192.0.2.%d", 8081, "member2", "member3")
	hosts[0].refuse("has endpoints", "apply", "--owner", "app", "-f", hosts[0].declares("networks: {}"))
	wantMembers(t, hosts, client, "tcp", "192.0.2.%d", 8081, "member2", "member3")
	for _, m := range hosts[1:] {
		apply(m, "members", "containers: {}")
	}
	hosts[0].settle()
	hosts[0].dnet("apply", "--owner", "app", "-f", hosts[0].declares("networks: {}"))
	hosts[0].settle()
	for _, m := range hosts {
		m.refuse("app", "network", "inspect", "app")
	}
}

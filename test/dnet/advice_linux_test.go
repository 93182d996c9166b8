package dnet

import (
	"os"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// The firewall rules that doctor and the guide recommend must keep the default network, overlays and published services
// working.
func TestFirewallAdvice(t *testing.T) {
	beside(t, 2)
	hosts := newHosts(t, 2)
	entry, backend := hosts[0], hosts[1]
	entry.stop(syscall.SIGTERM)
	entry.arguments = nil // with the default network
	entry.start()
	backend.dnet(joinLine(t, entry.dnet("cluster", "init"))...)
	client := outside(t, entry)
	entry.dnet("network", "create", "--driver", "overlay", "app")
	backend.connect("app", "db", "--service", "web", "--publish-service", "8080:80")
	kerneltest.Serve(t, backend.dnet("sandbox", "key", "db"), "db", 80)
	entry.connect("bridge", "local", "--publish", "8081:80")
	kerneltest.Serve(t, entry.dnet("sandbox", "key", "local"), "local", 80)
	entry.connect("app", "peer")
	wantOpen := func(after string) {
		t.Helper()
		for _, address := range []string{"192.0.2.1:8080", "192.0.2.2:8080", "192.0.2.1:8081"} {
			entry.await(address+" after "+after, func() error {
				_, err := kerneltest.Ask(client, "tcp", address, time.Second)
				return err
			}, entry.daemon.log)
		}
		entry.await("the overlay after "+after, func() error { return entry.fetch("peer", "db") }, entry.daemon.log)
		if out := entry.why("outside", "host:8080"); !strings.Contains(out, "arrives") {
			t.Errorf("after %s:\n%s", after, out)
		}
	}
	find := func(pattern, text string) string {
		t.Helper()
		found := regexp.MustCompile(pattern).FindStringSubmatch(text)
		if found == nil {
			t.Fatalf("no %s in\n%s", pattern, text)
		}
		return found[1]
	}
	wantOpen("the start")
	for _, m := range hosts {
		run(t, m.host, "iptables", "-P", "FORWARD", "DROP")
		_, err := kerneltest.Ask(client, "tcp", "192.0.2.1:8080", 200*time.Millisecond)
		if out := entry.why("outside", "host:8080"); err == nil || strings.Contains(out, "arrives") || !strings.Contains(out, `"FORWARD"`) {
			t.Errorf("with FORWARD DROP the client got %v, and why says\n%s", err, out)
		}
		out, _ := m.try("doctor")
		run(t, m.host, "sh", "-ec", find(`fix: (iptables.*)`, out))
		wantOpen("doctor's fix")
	}
	guide, err := os.ReadFile("../../docs/guides/firewall.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, advice := range []string{
		"iptables -F FORWARD\n" + find("(?s)```sh\n(for link.*?)```", string(guide)),
		find("```sh\n(nft .*)", string(guide)),
	} {
		for _, m := range hosts {
			run(t, m.host, "sh", "-ec", advice)
		}
		wantOpen(advice)
	}
}

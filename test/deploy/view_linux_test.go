package deploy

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture/testhost"
)

// differences lists the facts in which a container may notice dnet, by the first words of their row in the manual.
var differences = map[string]string{
	"docker port":  "Ports in `docker ps` and `docker port`",
	"name app":     "The name of a service with a VIP",
	"name backend": "The name of a service with a VIP",
}

// TestContainerSeesDockersBridge compares what containers see under plain Compose and after "dnet compose up".
func TestContainerSeesDockersBridge(t *testing.T) {
	kerneltest.NeedLong(t)
	p := project{newFleet(t, 1), t, "view"}
	h := p.fleet[0]
	image(t, h, "box", "one")
	testhost.IP(t, "address", "add", "2001:db8::fe/64", "dev", "lan", "nodad")
	h.Run(t, "ip address add 2001:db8::1/64 dev eth0 nodad")

	p.run("docker compose up -d")
	onBridge := strings.Split(p.run("sh facts docker compose"), "\n")
	if text := strings.Join(onBridge, "\n"); strings.Contains(text, ": no") {
		t.Fatalf("a probe fails on Docker's bridge:\n%s", text)
	}
	const listSubnets = "docker exec view-front-1 busybox ip route | grep -o '^[0-9.]*/16'"
	subnet := p.run(listSubnets)

	manual, err := os.ReadFile("../../docs/reference/compose.md")
	check(t, err)
	wantDifferences := func(want ...string) {
		t.Helper()

		var got []string
		for i, line := range strings.Split(p.run("sh facts dnet compose 2>/dev/null"), "\n") {
			if fact, _, _ := strings.Cut(line, ":"); line != onBridge[i] {
				t.Logf("%s\ninstead of %s", line, onBridge[i])
				got = append(got, fact)
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("these facts differ: %q; want %q", got, want)
		}
		for _, fact := range want {
			if !strings.Contains(string(manual), "\n| "+differences[fact]+" |") {
				t.Errorf("the manual has no row for %q", fact)
			}
		}
	}

	p.place("host1")
	p.run("dnet compose up --yes")
	p.run(listSubnets, subnet)
	wantDifferences("docker port")

	p.down()
	p.place("host1", "service app: start-first")
	p.run("dnet compose up")
	p.run(listSubnets, subnet)
	wantDifferences("name app", "name backend", "docker port")
	p.down()
}

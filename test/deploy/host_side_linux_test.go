package deploy

import (
	"os"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/binaries"
)

// readHostFacts returns the facts that the project "reach" prints, by their names.
func (p project) readHostFacts(docker string) map[string]string {
	facts := map[string]string{}
	for line := range strings.Lines(p.run("bash facts " + docker)) {
		name, value, _ := strings.Cut(line, ":")
		facts[name] = strings.TrimSpace(value)
	}
	return facts
}

// TestHostSeesDockersBridge compares the host's side of a project under plain Compose and after "dnet compose up": who reaches the
// containers from each link after other programs have added their rules, what Docker reports about the network, and whether a
// container routes for others.
func TestHostSeesDockersBridge(t *testing.T) {
	kerneltest.NeedLong(t)
	p := project{newFleet(t, 1), t, "reach"}
	image(t, p.fleet[0], "box", "one")
	p.run("sh -e links")
	p.place("host1")

	manual, err := os.ReadFile("../../docs/reference/compose.md")
	check(t, err)
	for _, row := range []string{"The subnet in `docker network inspect`", "`trusted_host_interfaces`"} {
		if !strings.Contains(string(manual), "\n| "+row+" |") {
			t.Errorf("the manual has no row for %s", row)
		}
	}

	// Each setting has a fact that shows its effect on Docker's bridge.
	for _, setting := range []struct{ variable, fact, onBridge string }{
		{"COMPOSE_PROFILES=router", "through a container that routes, from a container", "yes"},
		{"BINDING=127.0.0.1", "no rule, from wg0", ""},
		{"TRUSTED=wg0", "a VPN server's rules, from wg0", "db db6 port web"},
	} {
		p.run("echo " + setting.variable + " >.env; docker compose up -d")
		want := p.readHostFacts("docker")
		if got, found := want[setting.fact]; !found || got != setting.onBridge {
			t.Fatalf("with %q, Docker's bridge has the facts %q", setting.variable, want)
		}

		want["docker network inspect"] = "nothing"
		if setting.variable == "TRUSTED=wg0" { // Docker opens the unpublished ports only together with another program's rule
			for fact := range want {
				if strings.HasSuffix(fact, "from wg0") {
					want[fact] = setting.onBridge
				}
			}
		}

		p.run("docker compose down; dnet compose up")
		if diff := cmp.Diff(want, p.readHostFacts("dnet compose with docker")); diff != "" {
			t.Errorf("with %q (-Docker +dnet):\n%s", setting.variable, diff)
		}
		p.down()
	}
}

// TestNetworkOfPreviousReleaseStays updates a project that the previous release has deployed, and opens it to a VPN, without a
// new network or new containers.
func TestNetworkOfPreviousReleaseStays(t *testing.T) {
	kerneltest.NeedLong(t)
	previous := binaries.Previous(t)
	p := project{newFleet(t, 2, func(h *host) { install(t, h, previous) }), t, "reach"}
	image(t, p.fleet[0], "box", "one")
	p.run("sh -e links")
	p.place("host1", "host2 web")
	p.run("sed -i.old /trusted/d compose.yaml; dnet compose up; mv compose.yaml.old compose.yaml")

	const listIDs = "docker network ls --quiet --filter name=reach; docker ps --quiet | sort"
	before := p.run(listIDs)
	wantDatabase := func(when, want string) {
		t.Helper()
		if got := p.readHostFacts("docker")["a VPN server's rules, from wg0"]; strings.Contains(got, "db") != (want == "open") {
			t.Errorf("%s, the VPN reaches %q; want the database %s", when, got, want)
		}
		if after := p.run(listIDs); after != before {
			t.Errorf("%s, the networks and containers are\n%s\ninstead of\n%s", when, after, before)
		}
	}

	upgrade(t, p.fleet[0])
	wantDatabase("after the upgrade", "closed")
	p.run("dnet doctor || true", `Docker's network "reach_default"`)
	p.run("dnet why 10.200.1.2 reach-db-1:80 || true", `trusted_host_interfaces to "wg0"`)
	p.fails("BINDING=127.0.0.1 dnet compose up", "host2 runs an earlier version")

	p.run("TRUSTED=wg0 dnet compose up; docker compose up -d", `set the trusted interfaces of network reach_default to "wg0"`)
	wantDatabase("with a trusted interface", "open")

	upgrade(t, p.fleet[1])
	p.fleet[1].Await(t, "dnet network inspect reach_default | grep trusted_host_interfaces")
	p.run("dnet compose up; docker compose up -d")
	wantDatabase("without the trusted interface", "closed")

	p.down()
	p.run("dnet compose up; ! dnet doctor | grep 'network inspect shows'")
	p.down()
}

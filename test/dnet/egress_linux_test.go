package dnet

import (
	"regexp"
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// TestEgressCommands covers the flags, and the round trip through a file. test/egress has the packets.
func TestEgressCommands(t *testing.T) {
	beside(t, 1)
	m := newMachine(t, kerneltest.NewNamespace(t))
	m.start()
	m.dnet("network", "create", "ci")
	m.labeled("ci", "builder", "build")
	m.labeled("ci", "db", "db")
	m.refuse("add --egress", "policy", "create", "x.ci", "--allow", "all")
	m.refuse("are for ingress policies", "policy", "create", "x.ci", "--egress", "--to", "app=build", "--allow", "all")
	m.refuse("specify the allowed destinations", "policy", "create", "x.ci", "--egress")
	m.refuse("write name=db", "policy", "create", "x.ci", "--egress", "--allow", "db:80")
	m.dnet("policy", "create", "build.ci", "--egress", "--for", "app=build", "--allow", "*.example.org:443", "--allow", "[2001:db8::/32]:53/udp")
	m.dnet("policy", "create", "watch.ci", "--egress", "--audit", "--allow", "none")
	if listed := m.dnet("policy", "ls"); !regexp.MustCompile(`build +ci +\*.example.org:443/tcp \S+ +app=build +builder +egress\nwatch +ci +none .* egress \(audit\)`).MatchString(listed) {
		t.Errorf("listed is\n%s", listed)
	}
	saved := m.dnet("get")
	m.dnet("diff", "-f", m.declares(saved))
	m.dnet("policy", "rm", "build", "watch")
	m.dnet("network", "disconnect", "ci", "builder")
	m.dnet("network", "disconnect", "ci", "db")
	m.dnet("network", "rm", "ci")
	m.dnet("apply", "-f", m.declares(saved))
	if got := m.dnet("get"); got != saved || strings.Count(saved, "egress:") != 2 {
		t.Errorf("restored:\n%s\nsaved:\n%s", got, saved)
	}
	db := m.address("ci", "db")
	m.reaches("builder", db, false)
	m.dnet("apply", "-f", m.declares(strings.Replace(saved, "[2001:db8::/32]:53/udp", "app=db", 1)))
	m.reaches("builder", db, true)
}

func TestRunWithAllowList(t *testing.T) {
	beside(t, 1)
	m := newMachine(t, kerneltest.NewNamespace(t))
	m.start()
	m.dnet("network", "create", "ci")
	m.labeled("ci", "db", "db")
	m.labeled("ci", "vault", "vault")

	m.refuse("write name=db", "run", "--network", "ci", "--allow", "db:80", "--", "true")
	m.refuse("cannot be filtered", "run", "--network", "host", "--allow", "none", "--", "true")
	m.dnet("run", "-d", "--name", "job", "--network", "ci", "--allow", "name=db", "--", "sleep", "600")
	defer m.dnet("stop", "job")

	vault := m.address("ci", "vault")
	m.reaches("job", m.address("ci", "db"), true)
	m.reaches("job", vault, false)

	m.says("arrives", "why", "--format", "{{.Outcome}}", "job", "db:80")
	m.says(`"name=vault:80/tcp"`, "why", "job", "vault:80")
	m.says("its allow-list does not allow "+vault, "why", "job", vault+":80")
	m.says(`"example.org:443/tcp"`, "why", "job", "example.org:443")
	m.says("job -> vault:80 dropped by (allow-list)", "flows")
}

package docker

import (
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

func TestLinksOfDockerContainers(t *testing.T) {
	kerneltest.NeedLong(t)
	s := newDNSSite(t)
	s.dockerDo("network", "create", "plain")
	s.dnetDo("policy", "create", "jail.app", "--egress", "--for", "role=jailed", "--allow", "allowed.example:443")
	for _, c := range []struct{ network, role string }{{"plain", "free"}, {"app", "free"}, {"app", "jailed"}} {
		s.box("primary", "--network", c.network)
		s.box("other", "--network", c.network, "--network-alias", "web")
		client := s.box("client", "--network", c.network, "--link", "primary:web", "--link", "far:distant", "--label", "role="+c.role)
		primary := s.addressOf("primary", c.network)
		s.want(client, "web", primary)
		s.want(client, "web."+c.network, primary)
		if c.network == "app" {
			s.want(client, "distant", s.far["app"])
			ok(t, s.says(primary, "why", "client", "web:80"))
		}
		s.dockerDo("stop", "primary")
		s.want(client, "web", "NXDOMAIN")
		s.dockerDo("start", "primary")
		s.awaitName(client, "web", s.addressOf("primary", c.network))
		s.removeAll()
	}
}

func TestCacheOfDockerContainers(t *testing.T) {
	kerneltest.NeedLong(t)
	const name = "shop.example"
	s := newDNSSite(t)
	s.dockerDo("network", "create", "plain")
	client := s.box("client", "--network", "app", "--network", "plain")
	s.want(client, "far", s.far["app"])
	for range 5 {
		s.want(client, name, hostAnswer)
	}
	s.mu.Lock()
	asked := slices.DeleteFunc(slices.Clone(s.asked), func(asked string) bool { return asked != name+"." })
	s.mu.Unlock()
	if len(asked) != 1 {
		t.Errorf("%d of 10 queries went upstream", len(asked))
	}
	s.run("shop", "--network", "plain", "--network-alias", name)
	s.await("the daemon to know the alias", func() error { return s.says("plain", "dns", "--container", "client", name) })
	s.want(client, name, s.addressOf("shop", "plain"))
	s.dockerDo("rm", "--force", "shop")
	s.want(client, name, hostAnswer)
}

// One container's start hangs, so Docker's API stays silent while the others already resolve names.
func TestOrderOfNetworksAfterBoot(t *testing.T) {
	kerneltest.NeedLong(t)
	s := newDNSSite(t)
	shared := t.TempDir()
	flags := s.addSlowRuntime(shared)
	for _, network := range []string{"--subnet 172.30.1.0/24 a-own", "--subnet 172.30.2.0/24 z-own", "--internal a-shut"} {
		s.dockerDo(strings.Fields("network create " + network)...)
	}
	s.run("slow", "--restart", "always", "--runtime", "slow")
	s.run("own", strings.Fields("--restart always --network name=a-own,alias=web,ip=172.30.1.99 --network name=z-own,alias=web,ip=172.30.2.99 --network name=a-shut,alias=web")...)
	want := map[string]string{"a-own": "172.30.1.99", "z-own": s.far["app"], "name=z-own,gw-priority=1": "172.30.2.99", "a-shut": s.far["app"]}
	for network := range want {
		s.dockerDo("run", "--detach", "--restart", "always", "--stop-timeout", "0", "--volume", shared+":/shared", "--network", "app", "--network", network, image, "sh", "-c",
			`if [ -e /shared/hold ]; then until busybox nslookup -type=a web >/answer; do sleep 1; done; busybox cp /answer /shared/$0; fi; exec sleep 1000`, network)
	}
	s.end(&s.engine, syscall.SIGTERM)
	s.end(&s.dnetd, syscall.SIGTERM)
	ok(t, os.WriteFile(shared+"/hold", nil, 0o600))
	defer func() { ok(t, os.Remove(shared+"/hold")) }()
	s.startManaged()
	s.engine = s.start("dockerd", s.daemon, s.engineFlags("unix://"+s.folder+"/d.sock", flags...)...)
	for network, address := range want {
		if answer := s.awaitFile(shared + "/" + network); !strings.Contains(answer, address+"\n") {
			t.Errorf("beside %s, the first answer is not %s:\n%s", network, address, answer)
		}
	}
}

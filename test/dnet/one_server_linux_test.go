package dnet

import (
	"os"
	"strings"
	"testing"

	"github.com/docker/libnetwork/test/fixture"
)

// The only host of a cluster needs no open port until it invites another. The cluster then knows that host by its login too.
func TestOneServerGrows(t *testing.T) {
	beside(t, 2)
	hosts := newHosts(t, 2)
	first, second := hosts[0], hosts[1]
	run(t, first.host, "nft", "table inet own { chain in { type filter hook input priority 0; iifname eth0 tcp dport 2386-2388 drop; }; }")

	first.dnet("cluster", "init")
	first.says("warning cluster-ports", "doctor")
	first.dnet("cluster", "token", "--revoke")
	first.says("info cluster-ports", "doctor")

	run(t, first.host, "nft", "delete table inet own")
	second.dnet(joinLine(t, first.dnet("cluster", "token"))...)
	id := second.dnet("info", "--format", "{{.ControllerID}}")
	fixture.OK(t, os.WriteFile(first.folder+"/data/logins", []byte(id+" deploy@third:2222\n"), 0o600))
	first.says("rack2 deploy@third:2222", "cluster", "ls", "--format", "{{.Name}} {{.Login}}")

	first.refuse("--force", "cluster", "rm", "deploy@third:2222")
	first.dnet("cluster", "rm", "--force", "third")
	if out := first.dnet("cluster", "ls"); strings.Contains(out, "rack2") {
		t.Errorf("the host is still listed:\n%s", out)
	}
}

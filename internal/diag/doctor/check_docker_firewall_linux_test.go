package doctor

import (
	"net/netip"
	"os/exec"
	"strings"
	"testing"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/kernel/survey"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/runtimes/docker/dockerapi"
	"github.com/docker/libnetwork/test/fixture"
)

// chainsAfter runs a script in a namespace, and returns that namespace's firewall chains.
func chainsAfter(t *testing.T, namespace, script string) []survey.Chain {
	t.Helper()
	fixture.OK(t, kerneltest.Do(namespace, exec.Command("sh", "-ec", script).Run))
	return fixture.Must[[]survey.Chain](t)(survey.Chains(t.Context(), namespace))
}

func TestRuleForDockersRange(t *testing.T) {
	kerneltest.RequireRoot(t)
	subnet := cnm.Subnet{Pool: cnm.Pool{Prefix: netip.MustParsePrefix("10.64.0.0/20")}, Gateway: netip.MustParsePrefix("10.64.0.1/20")}
	machine := &survey.Report{}
	for _, address := range []string{"0.0.0.0:5432", "[::]:5432", "0.0.0.0:22", "0.0.0.0:25", "127.0.0.1:6379"} {
		machine.Sockets = append(machine.Sockets, survey.Port{Protocol: netstate.TCP, Address: netip.MustParseAddrPort(address)})
	}
	x := &examination{Scene: diag.NewScene(engine.Records{}, machine, "nftables")}

	namespace := kerneltest.NewNamespace(t)
	input := chainsAfter(t, namespace, `iptables -P INPUT DROP; iptables -A INPUT -p tcp --dport 22 -j ACCEPT
		iptables -A INPUT -s 172.16.0.0/12 -p tcp -m multiport --dports 5432,6379 -j ACCEPT`)[0]
	closed, first := x.closedToNetwork(input, "br-shop", subnet)
	if len(closed) != 1 || closed[0].Ports.First != 5432 {
		t.Fatalf("got %+v, want port 5432", closed)
	}

	input = chainsAfter(t, namespace, x.OpenCommand(input, first, closed))[0]
	if closed, _ = x.closedToNetwork(input, "br-shop", subnet); len(closed) > 0 {
		t.Errorf("after the advised command: %+v", closed)
	}
}

func TestPortsBesideDockerWithoutIPTables(t *testing.T) {
	kerneltest.RequireRoot(t)
	blocking := chainsAfter(t, kerneltest.NewNamespace(t), "iptables -A INPUT -p tcp --dport 9090 -j DROP")
	for name, test := range map[string]struct {
		settings dockerapi.PortSettings
		hostIP   string
		chains   []survey.Chain
		level    string
	}{
		"blocked":          {dockerapi.PortSettings{NoIPTables: true}, "0.0.0.0", blocking, httpapi.LevelWarning},
		"at one address":   {dockerapi.PortSettings{NoIPTables: true}, "192.0.2.1", blocking, httpapi.LevelWarning},
		"not blocked":      {dockerapi.PortSettings{NoIPTables: true}, "0.0.0.0", nil, httpapi.LevelInfo},
		"IPv6":             {dockerapi.PortSettings{NoIP6Tables: true}, "::", blocking, httpapi.LevelInfo},
		"on loopback":      {dockerapi.PortSettings{NoIPTables: true}, "127.0.0.1", blocking, ""},
		"the other family": {dockerapi.PortSettings{NoIP6Tables: true}, "0.0.0.0", blocking, ""},
		"the default":      {dockerapi.PortSettings{}, "0.0.0.0", blocking, ""},
	} {
		x := &examination{Scene: diag.NewScene(engine.Records{}, &survey.Report{Chains: test.chains}, "nftables")}
		x.options.DockerPortSettings = func() (dockerapi.PortSettings, error) { return test.settings, nil }
		port := cnm.PortBinding{Protocol: uint8(netstate.TCP), Port: 80, HostPort: 9090, HostIP: netip.MustParseAddr(test.hostIP)}

		level := ""
		found := x.bypassedInputRules([]cnm.PortBinding{port})
		if len(found) == 1 && strings.Contains(found[0].message, "9090/tcp") {
			level = found[0].level
		}
		if level != test.level || len(found) > 1 {
			t.Errorf("%s: got %+v, want the level %q", name, found, test.level)
		}
	}
}

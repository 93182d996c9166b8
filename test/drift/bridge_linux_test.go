package drift

import (
	"fmt"
	"log/slog"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func sh(t *testing.T, namespace, script string) string {
	t.Helper()
	var out []byte
	err := kerneltest.Do(namespace, func() (err error) {
		out, err = exec.Command("sh", "-ec", script).CombinedOutput()
		return err
	})
	if err != nil {
		t.Fatalf("%s: %v: %s", script, err, out)
	}
	return string(out)
}

var attributes = regexp.MustCompile(`,UP\b|alias .*|net\..*|\b(mtu|master|group|link/ether|hairpin|isolated|\w*learning|\w*flood|neigh_suppress|addrgenmode|no_linklocal_learn|rate|dst|local|inet|via) \S+|masquerade`)

// state returns the attributes of a namespace's links, its IPv4 addresses, gateways and NAT, as iproute2, nft and sysctl show them.
func state(t *testing.T, namespace string) string {
	t.Helper()
	return strings.Join(attributes.FindAllString(sh(t, namespace,
		"ip -d link; ip -4 -o address; ip -4 route; nft list ruleset | grep -o masquerade || true; tc qdisc; bridge fdb | grep 02:00:00:00:00:07 || true; cd /proc/sys; "+
			"grep . net/ipv4/ip_forward net/ipv4/conf/*/rp_filter net/ipv4/conf/*/accept_local net/ipv6/conf/*/accept_ra | tr / ."), -1), "\n")
}

// change is a command that alters a link, and the words by which a dry run names that.
type change struct {
	command, named string
	// silent says that the kernel sends no event to the host; inside that the command runs in the container.
	silent, inside bool
}

func TestBridgeNetwork(t *testing.T) {
	run(t, nil, []change{
		{command: "ip link set $veth nomaster", named: "changed: master"},
		{command: "ip link set $veth master other", named: "changed: master"},
		{command: "ip link set $veth down", named: "raise link veth"},
		{command: "ip link set $veth mtu 1300", named: "changed: mtu"},
		{command: "ip link set $veth group 7", named: "changed: group"},
		{command: "ip link set $veth alias ''", named: "changed: alias"},
		{command: "ip link set $veth addrgenmode eui64", named: "changed: addrgenmode"},
		{command: "bridge link set dev $veth hairpin off", named: "changed: hairpin"},
		{command: "bridge link set dev $veth isolated on", named: "changed: isolated"},
		{command: "bridge link set dev $veth learning off", named: "changed: learning"},
		{command: "ip link set $veth type bridge_slave flood off mcast_flood off", named: "changed: flood mcast_flood"},
		{command: "ip link set web0 down", named: "raise link web0"},
		{command: "ip link set web0 mtu 1000", named: "changed: mtu"},
		{command: "ip link set web0 address 02:00:00:00:00:09", named: "changed: address"},
		{command: "ip link set web0 alias mine", named: "changed: alias"},
		{command: "ip link set web0 group 0", named: "changed: group"},
		{command: "ip link set web0 type bridge no_linklocal_learn 0", named: "changed: no_linklocal_learn"},
		{command: "sysctl net.ipv4.conf.web0.rp_filter=1", named: "rp_filter = 2 (changed: to 1)"},
		{command: "sysctl net.ipv4.conf.web0.accept_local=0", named: "accept_local", silent: true},
		{command: "sysctl net.ipv6.conf.web0.accept_ra=2", named: "accept_ra", silent: true},
		{command: "sysctl net.ipv4.ip_forward=0", named: "ip_forward", silent: true},
		{command: "ip link set eth0 address 02:00:00:00:00:09 mtu 1000", named: "changed: address mtu", silent: true, inside: true},
	})
}

func TestDeleted(t *testing.T) {
	run(t, nil, []change{
		{command: "ip -4 address flush dev web0", named: "add addr"},
		{command: "nft flush ruleset", named: "masquerade"},
		{command: "ip -4 address flush dev eth0", named: "add addr", silent: true, inside: true},
		{command: "ip route delete default", named: "add route 0.0.0.0/0", silent: true, inside: true},
	})
}

func TestBandwidthLimit(t *testing.T) {
	kerneltest.NeedFeature(t, kerneltest.FeatureTBF)
	run(t, map[string]string{"com.docker.network.endpoint.bandwidth.ingress": "8M"}, []change{
		{command: "tc qdisc del dev $veth root", named: "add limit"},
		{command: "tc qdisc change dev $veth root tbf rate 1gbit burst 100000 limit 100000", named: "add limit"},
	})
}

// run makes each change beside an engine that watches, and beside one that repairs on demand only.
func run(t *testing.T, options map[string]string, changes []change) {
	kerneltest.RequireRoot(t)
	for _, c := range changes {
		t.Run("repair/"+c.command, func(t *testing.T) { c.try(t, options, false) })
		if !c.silent {
			t.Run("watch/"+c.command, func(t *testing.T) { c.try(t, options, true) })
		}
	}
}

func (c change) try(t *testing.T, options map[string]string, watch bool) {
	t.Parallel()
	ctx, host := t.Context(), kerneltest.NewNamespace(t)
	sh(t, host, "ip link add other address 02:00:00:00:00:01 type bridge")
	e, err := engine.Open(ctx, engine.Config{HostNamespace: host, DataDir: t.TempDir(), ExecRoot: t.TempDir(), Transient: !watch, Log: slog.New(slog.DiscardHandler)})
	check(t, err)
	defer e.Close()
	n, err := e.CreateNetwork(ctx, engine.Network{
		Name: "web", Driver: "bridge", EnableIPv4: true, EnableIPv6: true, Options: map[string]string{"com.docker.network.bridge.name": "web0"},
	})
	check(t, err)
	sb, err := e.CreateSandbox(ctx, engine.Sandbox{ContainerID: "c"})
	check(t, err)
	defer func() { check(t, e.DeleteSandbox(ctx, sb)) }()
	ep, err := e.CreateEndpoint(ctx, engine.Endpoint{Name: "c", NetworkID: n.ID, Options: options})
	check(t, err)
	check(t, e.Join(ctx, engine.Attachment{Endpoint: ep, Sandbox: sb}))
	repair := func(dryRun bool) string {
		differences, err := e.Repair(ctx, engine.RepairOptions{DryRun: dryRun})
		check(t, err)
		return fmt.Sprint(differences)
	}
	where := host
	if c.inside {
		where = e.Key(sb)
	}
	want := state(t, where)
	sh(t, where, "veth=veth"+ep.ID[:11]+"; "+c.command)
	if !watch {
		if found := repair(true); !strings.Contains(found, c.named) || state(t, where) == want {
			t.Errorf("a dry run must change nothing, and name %q: %s", c.named, found)
		}
		repair(false)
	}
	for end := time.Now().Add(kerneltest.Limit); state(t, where) != want || repair(true) != "[]"; {
		if !watch || time.Now().After(end) {
			t.Fatalf("left: %s\n got %q\nwant %q", repair(true), state(t, where), want)
		}
	}
	check(t, kerneltest.Ping(host, ep.IPv4.Addr()))
}

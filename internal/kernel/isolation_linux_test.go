package kernel_test

import (
	"fmt"
	"os/exec"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/kernel"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/netstate"
)

// A stock kernel matches the bridge's name, and others may need the bridge's option, so the test runs on both.
func TestIsolation(t *testing.T) {
	kerneltest.RequireRoot(t)
	testIsolation(t)
}

func TestIsolationOnStockKernel(t *testing.T) {
	kerneltest.NeedGuest(t)
	testIsolation(t)
}

func testIsolation(t *testing.T) {
	const patience = 300 * time.Millisecond
	hostNamespace := kerneltest.NewNamespace(t)
	sh := func(namespace, script string) {
		t.Helper()
		check(t, kerneltest.Do(namespace, func() error {
			if out, err := exec.Command("sh", "-ec", script).CombinedOutput(); err != nil {
				return fmt.Errorf("%s: %w: %s", script, err, out)
			}
			return nil
		}))
	}

	// The containers 2 and 3 are on the isolated bridge, and 4 and 5 on another. Port 8080 of the host leads to 3.
	sh(hostNamespace, `sysctl -qew net.ipv4.ip_forward=1 net.ipv4.conf.all.send_redirects=0 net.bridge.bridge-nf-call-iptables=0 net.bridge.bridge-nf-call-ip6tables=0
		ip link add gw up type bridge; ip address add 172.18.0.1/16 dev gw; ip link add guests up type bridge
		nft 'table ip port { chain pre { type nat hook prerouting priority -100; tcp dport 8080 dnat to 172.18.0.3:80; }
			chain post { type nat hook postrouting priority 100; ct status dnat masquerade; }; }'`)
	containers := map[int]string{}
	for i, bridge := range map[int]string{2: "gw", 3: "gw", 4: "guests", 5: "guests"} {
		containers[i] = kerneltest.NewNamespace(t)
		sh(hostNamespace, fmt.Sprintf("ip link add c%d master %s up type veth peer name eth0 netns %s", i, bridge, containers[i]))
		sh(containers[i], fmt.Sprintf("ip address add 172.18.0.%d/16 dev eth0; ip address add fd00::%[1]d/64 dev eth0 nodad; ip link set eth0 up", i))
		kerneltest.Serve(t, containers[i], "container", 80)
	}
	want := func(isOpen bool, from int, addresses ...string) {
		t.Helper()
		for _, address := range addresses {
			limit := patience
			if isOpen {
				limit = kerneltest.Limit
			}
			if _, err := kerneltest.Ask(containers[from], "tcp", address, limit); (err == nil) != isOpen {
				t.Errorf("from %d to %s: open is not %t: %v", from, address, isOpen, err)
			}
		}
	}
	neighbour := []string{"172.18.0.3:80", "[fd00::3]:80"}
	want(true, 2, neighbour...) // this also fills the neighbour caches

	host, err := kernel.Open(kernel.Options{HostNamespace: hostNamespace, Instance: "isolation"})
	check(t, err)
	defer func() { check(t, host.Close()) }()
	parts := []netstate.Part{{Tables: []netstate.Table{netstate.Isolation{Bridge: "gw"}}}}
	wantDifferences := func(count int) {
		t.Helper()
		if changes, err := host.Compare(t.Context(), parts, true); len(changes) != count || err != nil {
			t.Errorf("the differences are %v, want %d: %v", changes, count, err)
		}
	}
	check(t, host.Apply(t.Context(), netstate.Diff(nil, parts)))
	wantDifferences(0)

	for _, forAllBridges := range []string{"0", "1"} {
		sh(hostNamespace, "sysctl -qew net.bridge.bridge-nf-call-iptables="+forAllBridges)
		want(false, 2, neighbour...)
		want(true, 2, "172.18.0.1:8080")
		want(true, 4, "172.18.0.5:80")
	}

	sh(containers[2], "ip route add 172.18.0.3 via 172.18.0.1")
	sh(containers[3], "ip route add 172.18.0.2 via 172.18.0.1")
	want(false, 2, neighbour[0])

	sh(hostNamespace, "nft flush table inet libnetwork-gwbridge")
	wantDifferences(1)
	want(true, 2, neighbour[0])

	check(t, host.Apply(t.Context(), netstate.Diff(nil, []netstate.Part{{Tables: []netstate.Table{netstate.Isolation{}}}})))
	want(true, 2, neighbour[1])
}

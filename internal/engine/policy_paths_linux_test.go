package engine_test

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"sync"
	"testing"

	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
)

func inNamespace(t *testing.T, namespace, script string) {
	t.Helper()
	if out, err := exec.Command("nsenter", "--net="+namespace, "sh", "-ec", script).CombinedOutput(); err != nil {
		t.Fatalf("%s: %v: %s", script, err, out)
	}
}

// The network has no IPv6, so the userland proxy serves IPv6 clients. A network that sorts first then takes the ports over.
func TestPoliciesAtPublishedPorts(t *testing.T) {
	t.Parallel()
	e, client := openEngine(t), kerneltest.NewNamespace(t)
	const up = "ip link set eth0 up; ip addr add 192.0.2.%d/24 dev eth0; ip addr add 2001:db8::%[1]d/64 dev eth0 nodad"
	inNamespace(t, e.HostNamespace(), "ip link add eth0 type veth peer name eth0 netns "+client+"; "+fmt.Sprintf(up, 1))
	inNamespace(t, client, fmt.Sprintf(up, 2))
	p := &policies{T: t, Engine: e, network: fixture.Must[*engine.Network](t)(e.EnsureNetwork(t.Context(), "shop"))}
	db := fixture.Must[*engine.Container](t)(e.AddContainer(t.Context(), "db", engine.WithNetwork(p.network), engine.Publish("8080-8083:80-83"), engine.Publish("8080-8083:80-83/udp")))
	for port := range uint16(4) {
		kerneltest.Serve(t, db.Namespace(), "db", 80+port)
	}
	wantOpen := func(when string, first, last int) {
		var group sync.WaitGroup
		defer group.Wait()
		for port := 8080; port <= 8083; port++ {
			open, limit := first <= port && port <= last, unanswered
			if open {
				limit = kerneltest.Limit
			}
			for _, to := range [][2]string{{"tcp", "192.0.2.1:"}, {"udp", "192.0.2.1:"}, {"tcp", "[2001:db8::1]:"}, {"udp", "[2001:db8::1]:"}} {
				group.Go(func() {
					if _, err := kerneltest.Ask(client, to[0], fmt.Sprint(to[1], port), limit); (err == nil) != open {
						t.Errorf("%s: %s %d: error %v, want open: %v", when, to, port, err, open)
					}
				})
			}
		}
	}
	wantOpen("without a policy", 8080, 8083)
	p.create("host", "", []string{p.network.Subnets4[0].Gateway.Addr().String()})
	wantOpen("only the host is allowed", 0, 0)
	p.create("client", "", []string{"192.0.2.2", "2001:db8::2"}, "81-82/tcp", "81-82/udp")
	wantOpen("the client is allowed", 8081, 8082)
	fixture.OK(t, db.Connect(t.Context(), fixture.Must[*engine.Network](t)(e.EnsureNetwork(t.Context(), "admin"))))
	wantOpen("by a second network", 8081, 8082)
	p.create("more", "", []string{"192.0.2.0/24", "2001:db8::/64"}, "82-83/tcp", "82-83/udp")
	wantOpen("with overlapping policies", 8081, 8083)
	if found, err := e.Repair(t.Context(), engine.RepairOptions{DryRun: true}); err != nil || len(found) > 0 {
		t.Errorf("the kernel differs from the records: %v, %+v", err, found)
	}
}

func TestDeclareSeveralNetworksOnParents(t *testing.T) {
	t.Parallel()
	e := openEngine(t)
	inNamespace(t, e.HostNamespace(), "ip link add eth0 up type veth peer name eth1; ip link set eth1 up")
	declare := func(modes ...string) error {
		ctx, cancel := context.WithTimeout(t.Context(), kerneltest.Limit)
		defer cancel()
		declared := engine.Declared{Owner: "lan"}
		for i, mode := range modes {
			n := network(fmt.Sprint("lan", i), fmt.Sprintf("10.88.%d.0/24", i))
			n.Driver, n.Options = "macvlan", map[string]string{"parent": "eth0", "macvlan_mode": mode}
			declared.Networks = append(declared.Networks, n)
		}
		_, err := e.Declare(ctx, declared, false)
		return err
	}
	if err := declare("bridge", "passthru"); !errors.Is(err, engine.Forbidden) {
		t.Errorf("two networks that cannot share their parent: %v", err)
	}
	for _, modes := range [][]string{{"bridge", "bridge", "vepa"}, nil} {
		if err := declare(modes...); err != nil || len(e.View().Networks()) != len(modes) {
			t.Errorf("modes %q: %d networks, error %v", modes, len(e.View().Networks()), err)
		}
	}
}

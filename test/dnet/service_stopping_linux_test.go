package dnet

import (
	"strings"
	"syscall"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// A backend that keeps serving after the signal from dnet stop must get connections if, and only if, no other backend is
// ready.
func TestStoppingBackendIsTheLastChoice(t *testing.T) {
	beside(t, 2)
	hosts := newCluster(t, 2)
	front, back, visitor := hosts[0], hosts[1], outside(t, hosts[0])
	front.dnet("network", "create", "--driver", "overlay", "--subnet", "10.9.0.0/24", "-o", "encrypted=false", "app")
	front.dnet("service", "create", "--ip", "10.9.0.200", "--publish", "8080:80", "web.app")
	back.says("web", "service", "ls", "--balanced")
	back.dnet("run", "-d", "--name", "deaf", "--network", "app", "--service", "web", "--", "sh", "-c", "trap '' TERM; while :; do sleep 0.2; done")
	echo(t, back.dnet("sandbox", "key", "deaf"), "deaf")
	front.connect("app", "client")
	ways := map[string]string{"10.9.0.200:80": front.dnet("sandbox", "key", "client"), "192.0.2.1:8080": visitor}
	allGoTo := func(want string) {
		t.Helper()
		front.dnet("cluster", "wait")
		for address, namespace := range ways {
			for range 10 {
				if err := answersFirst(namespace, address, want); err != nil {
					t.Fatalf("%s should lead to %s: %v", address, want, err)
				}
			}
		}
	}
	allGoTo("deaf")

	stopped := make(chan error, 1)
	go func() {
		_, err := back.try("stop", "--timeout", "600", "deaf")
		stopped <- err
	}()
	front.says("it is stopping", "service", "inspect", "web.app")
	allGoTo("deaf")
	for _, target := range [][]string{{"client", "web:80"}, {"outside", "host:8080"}} {
		if out := front.dnet("why", target[0], target[1]); !strings.Contains(out, "stopping, but none is ready") {
			t.Errorf("why %s says\n%s", target, out)
		}
	}
	front.connect("app", "fresh", "--service", "web")
	echo(t, front.dnet("sandbox", "key", "fresh"), "fresh")
	allGoTo("fresh")
	front.dnet("service", "disable", "fresh")
	allGoTo("deaf")
	back.dnet("kill", "deaf")
	if err := <-stopped; err != nil {
		t.Error(err)
	}
}

// A UDP flow never closes, so a drain cannot wait for it. It must move to another backend when the drain ends, whichever
// host it enters through.
func TestUDPFlowsFollowADrain(t *testing.T) {
	beside(t, 2)
	hosts := newCluster(t, 2)
	front, back, client := hosts[0], hosts[1], outside(t, hosts[0])
	front.dnet("network", "create", "--driver", "overlay", "-o", "encrypted=false", "app")
	front.dnet("service", "create", "--publish", "8080:80/udp", "web.app")
	back.says("web", "service", "ls", "--balanced")
	back.backend("app", "old")
	direct, forwarded := udpFlow(t, client, "192.0.2.2:8080"), udpFlow(t, client, "192.0.2.1:8080")
	front.flowsReach("old", direct, forwarded)
	front.connect("app", "new", "--service", "web")
	kerneltest.Serve(t, front.dnet("sandbox", "key", "new"), "new", 80)
	back.dnet("service", "disable", "old")
	front.flowsReach("old", direct, forwarded)

	// A daemon that starts deletes stale flows, as it does when a port gets its first backend. These flows are not stale.
	front.stop(syscall.SIGTERM)
	front.start()
	front.dnet("cluster", "wait")
	front.flowsReach("old", direct, forwarded)

	back.dnet("service", "drain", "--for", "0s", "old")
	front.flowsReach("new", direct, forwarded)
}

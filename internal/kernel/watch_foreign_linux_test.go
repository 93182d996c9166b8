package kernel_test

import (
	"os/exec"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/kernel"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

func TestWatchIgnoresOtherRuntimesContainers(t *testing.T) {
	namespace := kerneltest.NewNamespace(t)
	host, err := kernel.Open(kernel.Options{HostNamespace: namespace, Instance: "test"})
	check(t, err)
	defer func() { check(t, host.Close()) }()
	sh := func(script string) { check(t, kerneltest.Do(namespace, exec.Command("sh", "-ec", script).Run)) }
	apply(t, host, nil, networkPart())
	sh("ip link add theirs type veth; ip address add fe80::7/64 dev theirs nodad; ip address add fe80::7/64 dev br-n nodad")
	notes := make(chan []string, 100)
	check(t, host.Watch(t.Context(), func(owners []string) { notes <- owners }))

	sh("ip link delete theirs")
	select {
	case owners := <-notes:
		t.Errorf("another program's veth causes a repair of %q", owners)
	case <-time.After(100 * time.Millisecond):
	}
	sh("ip address delete fe80::7/64 dev br-n")
	select {
	case <-notes:
	case <-time.After(kerneltest.Limit):
		t.Error("nothing was heard of our bridge's link-local address")
	}
}

package kernel_test

import (
	"net/netip"
	"os/exec"
	"slices"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/kernel"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/netstate"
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

// The empty owner tag would start a repair of all networks.
func TestDeletedNetworkConcernsNoOther(t *testing.T) {
	host, network := kerneltest.NewHost(t), networkPart()
	for _, destination := range []string{"198.51.100.0/24", "2001:db8:1::/64"} {
		network[0].Routes = append(network[0].Routes, netstate.Route{Link: "br-n", Destination: netip.MustParsePrefix(destination), Only: true})
	}
	network[0].Neighbors = []netstate.Neighbor{{Link: "br-n", IP: netip.MustParseAddr("192.0.2.7"), MAC: netstate.MAC{2, 0, 0, 0, 0, 7}}}
	last := []netstate.Part{{Owner: "network/last", Links: []netstate.Link{{Name: "br-last", Kind: netstate.Bridge}}}}
	apply(t, host, nil, slices.Concat(network, last))
	notes := make(chan []string, 100)
	check(t, host.Watch(t.Context(), func(owners []string) { notes <- owners }))

	apply(t, host, network, nil)
	apply(t, host, last, nil) // its event follows all of the first deletion's

	for heard := []string(nil); !slices.Contains(heard, "network/last"); {
		select {
		case heard = <-notes:
		case <-time.After(kerneltest.Limit):
			t.Fatal("nothing was heard of the last bridge")
		}
		if slices.Contains(heard, "") {
			t.Errorf("the deletion causes a repair of %q", heard)
		}
	}
}

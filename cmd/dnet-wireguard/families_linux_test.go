package main

import (
	"net"
	"os/exec"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

func TestPeersOfBothFamilies(t *testing.T) {
	kerneltest.RequireRoot(t)
	namespace := kerneltest.NewNamespace(t)
	var peers []net.PacketConn
	err := kerneltest.Do(namespace, func() error {
		// The kernel adds the local route of an IPv6 address in the background, even with nodad, and drops packets until then.
		err := exec.Command("sh", "-ec", `ip link set lo up; ip route add local 2001:db8::/64 dev lo
			for i in 1 2; do ip address add 2001:db8::$i dev lo nodad noprefixroute; done`).Run()
		for _, at := range []string{"127.0.0.1:7", "[2001:db8::1]:7", "127.0.0.2:7", "[2001:db8::2]:7"} {
			var peer net.PacketConn
			if err == nil {
				peer, err = net.ListenPacket("udp", at)
			}
			if err == nil {
				peers = append(peers, peer)
				t.Cleanup(func() { _ = peer.Close() })
			}
		}
		return err
	})
	bind := inNamespace{newFamilies(), namespace}
	if err == nil {
		_, _, err = bind.Open(0)
	}
	if err != nil {
		t.Fatal(err)
	}
	defer bind.Close() //nolint:errcheck // nothing is buffered
	for i := range 10 * len(peers) {
		peer := peers[i%len(peers)]
		to, err := bind.ParseEndpoint(peer.LocalAddr().String())
		if err == nil {
			err = bind.Send([][]byte{{byte(i)}}, to)
		}
		got := make([]byte, 1)
		_ = peer.SetReadDeadline(time.Now().Add(kerneltest.Limit))
		if err == nil {
			_, _, err = peer.ReadFrom(got)
		}
		if err != nil || got[0] != byte(i) {
			t.Fatalf("packet %d to %s: got %v, %v", i, peer.LocalAddr(), got, err)
		}
	}
}

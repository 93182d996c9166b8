package kerneltest

import (
	"net/netip"
	"testing"
)

// A test that has seen a packet's effect may ask the tap about the packet without waiting.
func TestTapKnowsFramesThatHaveArrived(t *testing.T) {
	namespace := NewNamespace(t)
	tap := NewTap(t, namespace, "lo")
	for pings := 1; pings <= 200; pings++ {
		if err := Ping(namespace, netip.MustParseAddr("127.0.0.1")); err != nil {
			t.Fatal(err)
		}
		if pings == 200 {
			tap.Close()
		}
		frames := 0
		tap.Find(func([]byte) bool { frames++; return false })
		if frames < 2*pings {
			t.Fatalf("%d frames after %d answered pings", frames, pings)
		}
	}
}

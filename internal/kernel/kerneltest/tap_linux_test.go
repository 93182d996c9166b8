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

// On busy CPUs, the goroutine that reads the socket may not run during a whole burst.
func TestTapKeepsABurst(t *testing.T) {
	tap := NewTap(t, NewNamespace(t), "lo")
	tap.mu.Lock()
	for range 5000 {
		tap.Send([]byte("one of many"))
	}
	tap.Send([]byte("the last frame"))
	tap.mu.Unlock()
	if !tap.Saw("the last frame") {
		t.Error("the last frame is lost")
	}
}

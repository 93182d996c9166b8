package main

import (
	"net"
	"testing"

	"github.com/pion/turn/v5"

	"github.com/docker/libnetwork/internal/cluster/nat/relay"
)

func allocate(t *testing.T, h *hub, node string) *port {
	t.Helper()
	conn, _, err := h.AllocatePacketConn(turn.AllocateListenerConfig{UserID: node})
	if err != nil {
		t.Fatal(err)
	}
	return conn.(*port)
}

func sendTo(from net.PacketConn, node string) {
	f := make(frame, headerBytes+1)
	f.setHost(relay.IDOf(node))
	_, _ = from.WriteTo(f, hubAddress())
}

func TestHubServesClusterHostsOnly(t *testing.T) {
	h := newServer().hub
	h.admit(map[string]string{"a": "1", "b": "2"})
	if _, _, ok := h.authenticate(&turn.RequestAttributes{Username: "stranger"}); ok {
		t.Error("a stranger is authenticated with the empty password")
	}
	first, a, b := allocate(t, h, "a"), allocate(t, h, "a"), allocate(t, h, "b")
	sendTo(first, "b")
	if len(b.queue) != 0 {
		t.Error("a replaced allocation still sends")
	}
	sendTo(a, "b")
	got := make(frame, maxFrame)
	if n, _, err := b.ReadFrom(got); err != nil || n != headerBytes+1 || got.host() != relay.IDOf("a") {
		t.Errorf("received %x, %v", got[:n], err)
	}
	h.admit(map[string]string{"b": "2"})
	sendTo(a, "b")
	if _, _, err := a.ReadFrom(got); err == nil || len(b.queue) != 0 {
		t.Error("a removed host is still served")
	}
	if _, _, err := h.AllocatePacketConn(turn.AllocateListenerConfig{UserID: "a"}); err == nil {
		t.Error("a removed host gets an allocation")
	}
}

func TestSlowHostHoldsUpNoOther(t *testing.T) {
	h := newServer().hub
	h.admit(map[string]string{"a": "1", "slow": "2"})
	a, slow := allocate(t, h, "a"), allocate(t, h, "slow")
	for range 10 * queued {
		sendTo(a, "slow")
	}
	sendTo(slow, "a")
	if len(slow.queue) != queued || len(a.queue) != 1 {
		t.Errorf("%d and %d frames wait", len(slow.queue), len(a.queue))
	}
}

package paths

import (
	"bytes"
	"testing"

	"github.com/docker/libnetwork/internal/cluster"
)

func secretOf(t testing.TB, own, other byte) secret {
	t.Helper()
	s, err := agree(cluster.PrivateKey{1: own}, cluster.PrivateKey{1: other}.Public())
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestPingIsAuthenticated(t *testing.T) {
	sent := ping{Magic: magic, Answer: true, Port: 4787, Run: 7, Tick: 9, Target: pack(atPublic), Seen: pack(atLAN)}
	packet, receiver := secretOf(t, 1, 2).seal(sent), secretOf(t, 2, 1)
	if got, ok := parse(packet); !ok || got != sent || got.Seen.unpack() != atLAN || !receiver.sealed(packet) {
		t.Fatalf("received %+v, %v", got, ok)
	}
	if third := secretOf(t, 3, 1); third.sealed(packet) || third.password == receiver.password {
		t.Error("a third host has the secret")
	}
	for i := range packet {
		changed := bytes.Clone(packet)
		changed[i]++
		if receiver.sealed(changed) {
			t.Errorf("byte %d is not covered", i)
		}
	}
	if _, err := agree(cluster.PrivateKey{1: 1}, cluster.PublicKey{}); err == nil {
		t.Error("a key of low order gives a secret that anybody knows")
	}
}

func FuzzPing(f *testing.F) {
	s := secretOf(f, 1, 2)
	f.Add(s.seal(ping{Tick: 1}))
	f.Add([]byte("dnp\x01"))
	f.Fuzz(func(t *testing.T, packet []byte) {
		if p, ok := parse(packet); ok && s.sealed(packet) && !bytes.Equal(s.seal(p), packet) {
			t.Errorf("accepted %x", packet)
		}
	})
}

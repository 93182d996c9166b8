package fastpath

import (
	"crypto/sha256"
	"fmt"
	"net/netip"
	"testing"

	"golang.org/x/sys/cpu"

	"github.com/docker/libnetwork/internal/netstate"
)

// A daemon keeps the programs of an earlier one that has the same Version.
func TestVersionNamesThePrograms(t *testing.T) {
	const version, digest = "libnetwork-fastpath-1", "dd5a3183c2bd232b"
	var both []byte
	for _, program := range []code{forwarder(3, 4), learner(3, 4)} {
		encoded, err := encode(program)
		if err != nil {
			t.Fatal(err)
		}
		both = append(both, encoded...)
	}
	if got := fmt.Sprintf("%.8x", sha256.Sum256(both)); !cpu.IsBigEndian && (got != digest || Version != version) {
		t.Errorf("the programs are %s, and %q was %s: change Version with them, and both here", got, version, digest)
	}
}

func TestEntriesSurviveEncoding(t *testing.T) {
	mac, v4, v6 := netstate.MAC{2, 0, 0, 0, 0, 1}, netip.MustParseAddr("10.0.0.2"), netip.MustParseAddr("::ffff:10.0.0.2")
	entries := Entries(netstate.FastPath{MAC: mac, Addresses: []netip.Addr{v4, v6}, TCPOnly: true, Direct: true}, 7, 3)
	entries = append(entries, Entries(netstate.FastPath{Addresses: []netip.Addr{netip.IPv4Unspecified(), netip.IPv6Unspecified()}}, 3, 0)...)
	entries = append(entries, Entries(netstate.FastPath{}, 4, 3)[0], Remote(mac, 4, 3))
	keys := make(map[string]bool)
	for _, e := range entries {
		key, value := e.encode()
		if got := decode(key, value); got != e || keys[string(key)] {
			t.Errorf("%+v comes back as %+v; its key was taken: %t", e, got, keys[string(key)])
		}
		keys[string(key)] = true
	}
}

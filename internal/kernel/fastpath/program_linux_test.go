package fastpath

import (
	"crypto/sha256"
	"fmt"
	"net/netip"
	"testing"

	"golang.org/x/sys/cpu"

	"github.com/docker/libnetwork/internal/netstate"
)

// A daemon keeps the programs of an earlier one whose filters have the same names.
func TestVersionNamesThePrograms(t *testing.T) {
	for _, c := range []struct {
		program      code
		name, pinned string
	}{
		{learner(3, 4), Version, "libnetwork-fastpath-1 0d8a0cb35fb68b69"},
		{forwarder(3, 4), ForwarderVersion, "libnetwork-fastpath-1.1 8dab7fe96d8793de"},
	} {
		encoded, err := encode(c.program)
		if err != nil {
			t.Fatal(err)
		}
		if got := fmt.Sprintf("%s %.8x", c.name, sha256.Sum256(encoded)); !cpu.IsBigEndian && got != c.pinned {
			t.Errorf("the program is %q, and was %q: change the name with it, and both here", got, c.pinned)
		}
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

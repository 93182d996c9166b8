package fastpath

import (
	"crypto/sha256"
	"fmt"
	"net/netip"
	"slices"
	"testing"

	"github.com/cilium/ebpf/asm"
	"golang.org/x/sys/cpu"

	"github.com/docker/libnetwork/internal/netstate"
)

// A daemon keeps the programs of an earlier one whose filters have the same name.
func TestVersionNamesThePrograms(t *testing.T) {
	const pinned = "libnetwork-fastpath-3 4b1bd475efcf8bff"
	spec, err := loadForward()
	if err != nil {
		t.Fatal(err)
	}
	sum := sha256.New()
	for _, name := range []string{forwardProgDnetForwarder, forwardProgDnetLearner} {
		if err := spec.Programs[name].Instructions.Marshal(sum, spec.ByteOrder); err != nil {
			t.Fatal(err)
		}
	}
	if got := fmt.Sprintf("%s %.8x", Version, sum.Sum(nil)); !cpu.IsBigEndian && got != pinned {
		t.Errorf("the programs are %q, and were %q: change the name with them, add the old one to Versions, and change both here", got, pinned)
	}
}

// The C code has its own copies of these values.
func TestProgramsAgreeWithGo(t *testing.T) {
	spec, err := loadForward()
	if err != nil {
		t.Fatal(err)
	}
	if m := spec.Maps[forwardMapDnetMembers]; m.KeySize != keySize || m.ValueSize != valueSize {
		t.Errorf("the member table has keys of %d bytes and values of %d", m.KeySize, m.ValueSize)
	}
	for _, want := range []int64{netstate.FastPathPriority, int64(FlowTime)} {
		uses := func(i asm.Instruction) bool { return i.Constant == want || i.Constant == want+1 } // > N compiles to >= N+1
		if !slices.ContainsFunc(spec.Programs[forwardProgDnetForwarder].Instructions, uses) {
			t.Errorf("the forwarder does not use the constant %#x", want)
		}
	}
}

func TestEntriesSurviveEncoding(t *testing.T) {
	mac, v4, v6 := netstate.MAC{2, 0, 0, 0, 0, 1}, netip.MustParseAddr("10.0.0.2"), netip.MustParseAddr("::ffff:10.0.0.2")
	entries := Entries(netstate.FastPath{MAC: mac, Addresses: []netip.Addr{v4, v6}, TCPOnly: true, Direct: true}, 7, 3)
	entries = append(entries, Entries(netstate.FastPath{MAC: mac, Direct: true, Addresses: []netip.Addr{netip.IPv4Unspecified(), netip.IPv6Unspecified()}}, 3, 0)...)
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

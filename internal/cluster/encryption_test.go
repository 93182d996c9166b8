package cluster_test

import (
	"encoding/json"
	"net/netip"
	"testing"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/netstate"
)

// TestKeys: hosts of different versions must compute the same address for a key.
func TestKeys(t *testing.T) {
	// Alice's keys in RFC 7748 section 6.1.
	private := cluster.PrivateKey{
		0x77, 0x07, 0x6d, 0x0a, 0x73, 0x18, 0xa5, 0x7d, 0x3c, 0x16, 0xc1, 0x72, 0x51, 0xb2, 0x66, 0x45,
		0xdf, 0x4c, 0x2f, 0x87, 0xeb, 0xc0, 0x99, 0x2a, 0xb1, 0x77, 0xfb, 0xa5, 0x1d, 0xb9, 0x2c, 0x2a,
	}
	public := private.Public()
	const text = `"hSDwCYkwp1R0i33ctD73Wg2/Og0mOBr066SpjqqbTmo="`
	if written, err := json.Marshal(public); err != nil || string(written) != text {
		t.Errorf("the public key is %s, %v", written, err)
	}
	var read cluster.PublicKey
	if err := json.Unmarshal([]byte(text), &read); err != nil || read != public {
		t.Errorf("read %v, %v", read, err)
	}
	for _, bad := range []string{`"AAAA"`, `"?"`, `""`, `7`} {
		if err := json.Unmarshal([]byte(bad), &read); err == nil {
			t.Errorf("%s is a key", bad)
		}
	}
	if got := public.Address(); got != netip.MustParseAddr("fd48:abaf:7437:300c:9c96:3b9:2a4b:39ed") || !netstate.EncryptedHosts().Contains(got) {
		t.Errorf("the address is %s", got)
	}
	fresh, err := cluster.NewPrivateKey()
	if err != nil || fresh.Public().Address() == public.Address() {
		t.Errorf("a new key has the address of another, %v", err)
	}
}

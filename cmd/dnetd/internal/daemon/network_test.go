package daemon

import (
	"net/netip"
	"testing"
)

func TestDefaultNetworkAvoidsDockersPools(t *testing.T) {
	for taken, want := range map[string]string{
		"192.0.2.0/24": "10.56.0.0/16", "0.0.0.0/0": "10.56.0.0/16", "10.56.3.0/24": "10.57.0.0/16", "10.56.0.0/15": "10.58.0.0/16", "10.0.0.0/8": "invalid Prefix",
	} {
		if got := besideDocker([]netip.Prefix{netip.MustParsePrefix(taken)}).String(); got != want {
			t.Errorf("beside %s: got %s, want %s", taken, got, want)
		}
	}
}

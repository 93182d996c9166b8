package setup

import (
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/netstate"
)

func TestDockerMark(t *testing.T) {
	const nftables, ours = `"firewall-backend": "nftables"`, `"bridge-accept-fwmark": "` + netstate.ServiceMarkText + `"`
	for name, c := range map[string]struct {
		settings, flags string
		undo, want      bool
	}{
		"an older Docker would refuse it": {settings: `"debug": true`},
		"nftables":                        {settings: nftables, want: true},
		"nftables as a flag":              {flags: "--firewall-backend\x00nftables", want: true},
		"iptables needs none":             {settings: `"firewall-backend": "iptables"`},
		"own DNS servers":                 {settings: nftables + `, "dns": ["192.0.2.53"]`, want: true},
		"again":                           {settings: nftables + "," + ours, want: true},
		"undo":                            {settings: nftables + "," + ours, undo: true},
		"own mark":                        {settings: nftables + `, "bridge-accept-fwmark": "0x1"`},
		"own mark as a flag":              {settings: nftables, flags: "--bridge-accept-fwmark=0x1"},
	} {
		root := t.TempDir()
		write(t, root, map[string]string{"run/docker.pid": "7\n", "proc/7/cmdline": "dockerd\x00" + c.flags, settingsFile: "{" + c.settings + "}"})
		setUp(t, Options{Root: root, Undo: c.undo, DNS: testDNS()})
		if got := read(root, settingsFile); strings.Contains(got, ours) != c.want || strings.Contains(got, `"0x1"`) != strings.Contains(c.settings, `"0x1"`) {
			t.Errorf("%s: got %s", name, got)
		}
	}
}

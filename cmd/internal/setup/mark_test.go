package setup

import (
	"errors"
	"os"
	"path/filepath"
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
		"own DNS servers":                 {settings: nftables + `, "dns": ["192.0.2.53"]`, want: true},
		"again":                           {settings: nftables + "," + ours, want: true},
		"undo":                            {settings: nftables + "," + ours, undo: true},
		"own mark":                        {settings: nftables + `, "bridge-accept-fwmark": "0x1"`},
		"own mark as a flag":              {settings: nftables, flags: "--bridge-accept-fwmark=0x1"},
	} {
		root := t.TempDir()
		for path, text := range map[string]string{"run/docker.pid": "7\n", "proc/7/cmdline": "dockerd\x00" + c.flags} {
			path = filepath.Join(root, path)
			if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o600)); err != nil {
				t.Fatal(err)
			}
		}
		got, err := new(Plan).daemonJSON("{"+c.settings+"}", "172.17.0.1", Options{Root: root, Undo: c.undo})
		if err != nil || strings.Contains(got, ours) != c.want || strings.Contains(got, `"0x1"`) != strings.Contains(c.settings, `"0x1"`) {
			t.Errorf("%s: got %s, %v", name, got, err)
		}
	}
}

package dockerapi

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// inUTF16 encodes ASCII text. unit is the format of one character, which gives the byte order.
func inUTF16(text, unit string) (encoded string) {
	for _, r := range text {
		encoded += fmt.Sprintf(unit, r)
	}

	return encoded
}

func TestReadPortSettings(t *testing.T) {
	for _, test := range []struct{ file, flags, off string }{
		{},
		{file: `{"iptables": true, "ip6tables": null}`},
		{file: `{"iptables": false}`, off: "iptables"},
		{file: "\ufeff{\r\n\"ip6tables\": false\r\n}\r\n", off: "ip6tables"},
		{file: "\xff\xfe" + inUTF16(`{"iptables": false}`, "%c\x00"), off: "iptables"},
		{file: "\xfe\xff" + inUTF16(`{"ip6tables": false}`, "\x00%c"), off: "ip6tables"},
		{file: `{"userland-proxy": false, "log-opts": {"iptables": "false"}}`, off: "proxy"},
		{flags: "--iptables=false --ip6tables=0 --userland-proxy=F", off: "iptables ip6tables proxy"},
		{flags: "--iptables=false --iptables --userland-proxy-path=false"},
		{flags: "--config-file=missing", file: `{"iptables": false}`},
		{file: `{"iptables": fal`, off: "error"},
		{file: `{"iptables": "false"}`, off: "error"},
	} {
		directory := t.TempDir()
		if err := os.WriteFile(filepath.Join(directory, "d.json"), []byte(test.file), 0o600); err != nil {
			t.Fatal(err)
		}

		s, err := readPortSettings(strings.Fields("dockerd --config-file d.json "+test.flags), directory)
		got := s.FirewallOff(false) + " " + s.FirewallOff(true)
		if s.NoProxy {
			got += " proxy"
		}
		if err != nil {
			got += " error"
		}
		if strings.TrimSpace(got) != test.off {
			t.Errorf("%+v: got %q: %v", test, got, err)
		}
	}
}

package resolvconf_test

import (
	"fmt"
	"net/netip"
	"testing"

	"github.com/docker/libnetwork/internal/dns/resolvconf"
)

func TestDirect(t *testing.T) {
	const public4, public = "[8.8.8.8 8.8.4.4]", "[8.8.8.8 8.8.4.4 2001:4860:4860::8888 2001:4860:4860::8844]"
	for name, test := range map[string]struct {
		host, resolved string
		ipv6           bool
		want           string
	}{
		"one is reachable":      {"nameserver 127.0.0.53\nnameserver 192.0.2.1", "nameserver 192.0.2.2", false, "[192.0.2.1]"},
		"dnsmasq":               {"nameserver 127.0.0.1\nnameserver ::1", "nameserver 192.0.2.2", false, public4},
		"unspecified":           {"nameserver 0.0.0.0", "", true, public},
		"empty":                 {"search example", "", false, "[]"},
		"IPv6 only":             {"nameserver 2001:db8::1", "", false, public4},
		"IPv6 works":            {"nameserver 2001:db8::1", "", true, "[2001:db8::1]"},
		"resolved":              {"nameserver 127.0.0.53", "nameserver 192.0.2.2\nnameserver 2001:db8::2", false, "[192.0.2.2]"},
		"resolved without file": {"nameserver 127.0.0.53", "", false, public4},
		"resolved to loopback":  {"nameserver 127.0.0.54", "nameserver 127.0.0.1", false, public4},
	} {
		file := resolvconf.Parse([]byte(test.host))
		file.Direct(test.ipv6, func() []netip.Addr { return resolvconf.Parse([]byte(test.resolved)).Servers })
		if got := fmt.Sprint(resolvconf.Parse(file.Render("test")).Servers); got != test.want {
			t.Errorf("%s: servers are %s, want %s", name, got, test.want)
		}
	}
}

func TestDirectKeepsGivenServers(t *testing.T) {
	var file resolvconf.File
	if err := file.Override([]netip.Addr{netip.IPv6Loopback()}, nil, nil); err != nil {
		t.Fatal(err)
	}
	file.Direct(false, nil)
	if got := fmt.Sprint(file.Servers); got != "[::1]" {
		t.Errorf("servers are %s", got)
	}
}

package resolvconf_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/dns/resolvconf"
)

func TestInheritedByDocker(t *testing.T) {
	const start = "nameserver 127.0.0.11\noptions ndots:0\n\n# Based on host file: '/etc/resolv.conf' (internal resolver)\n"
	const two = start + "# ExtServers: [host(192.0.2.1) 2001:db8::1]\n# Overrides: []\n"
	for name, test := range map[string]struct{ text, want string }{
		"two servers":        {two, "[192.0.2.1 2001:db8::1] true"},
		"CRLF":               {strings.ReplaceAll(two, "\n", "\r\n"), "[192.0.2.1 2001:db8::1] true"},
		"no final newline":   {start + "# ExtServers: [host(192.0.2.1)]", "[192.0.2.1] true"},
		"the host had none":  {start + "# NO EXTERNAL NAMESERVERS DEFINED\n# Overrides: []\n", "[] true"},
		"Docker's defaults":  {start + "# Used default nameservers.\n# ExtServers: [8.8.8.8]\n", "[8.8.8.8] true"},
		"own search domains": {start + "# ExtServers: [192.0.2.1]\n# Overrides: [search]\n", "[192.0.2.1] true"},
		"own servers":        {start + "# ExtServers: [192.0.2.1]\n# Overrides: [nameservers search]\n", "[] false"},
		"another file":       {strings.Replace(two, "/etc/resolv.conf", "/etc/docker/resolv.conf", 1), "[] false"},
		"no comments":        {"nameserver 127.0.0.11\n", "[] false"},
		"no address":         {start + "# ExtServers: [host() ][\n", "[] false"},
		"empty":              {"", "[] false"},
	} {
		if got := fmt.Sprint(resolvconf.InheritedByDocker([]byte(test.text))); got != test.want {
			t.Errorf("%s: got %s, want %s", name, got, test.want)
		}
	}
}

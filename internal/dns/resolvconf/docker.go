package resolvconf

import (
	"net/netip"
	"strings"
)

// InheritedByDocker returns the name servers that Docker copied from the host's /etc/resolv.conf when it started a
// container. Docker 26 and later list them in comments of the container's resolv.conf, which is the argument. The list is
// empty if the host had no servers.
//
// The second result is false if those comments are missing, or if the user has chosen the servers or another source file.
func InheritedByDocker(resolvConf []byte) (servers []netip.Addr, inherited bool) {
	for line := range strings.Lines(string(resolvConf)) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), ":")
		switch key {
		case "# Overrides":
			if strings.Contains(value, "nameservers") {
				return nil, false
			}
		case "# Based on host file":
			if !strings.Contains(value, "'/etc/resolv.conf'") {
				return nil, false
			}
		case "# NO EXTERNAL NAMESERVERS DEFINED":
			inherited = true
		case "# ExtServers":
			servers = parseExtServers(value)
			inherited = len(servers) > 0
		}
	}
	return servers, inherited
}

// parseExtServers parses a list such as "[host(127.0.0.53) 192.0.2.1]".
func parseExtServers(list string) (servers []netip.Addr) {
	for entry := range strings.FieldsSeq(list) {
		entry = strings.TrimPrefix(strings.Trim(entry, "[])"), "host(")
		if server, err := netip.ParseAddr(entry); err == nil {
			servers = append(servers, server)
		}
	}
	return servers
}

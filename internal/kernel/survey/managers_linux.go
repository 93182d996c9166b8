package survey

import (
	"fmt"
	"os"
	"strings"
)

// managers lists the known network managers. Each has a state file per link, which shows whether it manages that link.
// The state file of systemd-networkd is read in the same way as by sd_network_link_get_setup_state(3).
var managers = []struct {
	name, file string
	manages    func(line string) bool
}{
	{"systemd-networkd", "/run/systemd/netif/links/%d", func(line string) bool {
		state, is := strings.CutPrefix(line, "ADMIN_STATE=")
		return is && state != "unmanaged" && state != "pending" && state != "initialized"
	}},
	{"NetworkManager", "/run/NetworkManager/devices/%d", func(line string) bool { return line == "managed=true" }},
}

// managerOf returns the network manager that manages a link, or "" if none does.
func managerOf(index int) string {
	for _, m := range managers {
		text, err := os.ReadFile(fmt.Sprintf(m.file, index))
		if err != nil {
			continue // this network manager is not running, or does not know the link
		}
		for line := range strings.Lines(string(text)) {
			if m.manages(strings.TrimSpace(line)) {
				return m.name
			}
		}
	}
	return ""
}

package dockerapi

import (
	"strconv"
	"strings"
)

// PortSettings holds the settings of dockerd that decide who can reach its published ports.
type PortSettings struct {
	// Known is false if the settings could not be read.
	Known bool
	// With NoIPTables or NoIP6Tables, docker-proxy serves the ports of that IP family, so the host's input rules apply to them.
	NoIPTables, NoIP6Tables bool
	// With NoProxy, a container that has no IPv6 address gets no IPv6 clients.
	NoProxy bool
}

// FirewallOff returns the name of the setting that turns Docker's firewall rules off for an IP family, or "" if the user
// has not turned them off.
func (s PortSettings) FirewallOff(ipv6 bool) string {
	switch {
	case !ipv6 && s.NoIPTables:
		return "iptables"
	case ipv6 && s.NoIP6Tables:
		return "ip6tables"
	}
	return ""
}

// ReadPortSettings returns the settings of the dockerd at a socket. Its API does not report them, so they come from its
// command line and its configuration file.
func ReadPortSettings(socket string) (PortSettings, error) {
	arguments, directory, err := commandLine(socket)
	if err != nil {
		return PortSettings{}, err
	}
	return readPortSettings(arguments, directory)
}

func readPortSettings(arguments []string, directory string) (PortSettings, error) {
	file := struct {
		IPTables  bool `json:"iptables"`
		IP6Tables bool `json:"ip6tables"`
		Proxy     bool `json:"userland-proxy"`
	}{IPTables: true, IP6Tables: true, Proxy: true}
	if err := decodeConfigFile(arguments, directory, &file); err != nil {
		return PortSettings{}, err
	}

	flags := map[string]*bool{"--iptables": &file.IPTables, "--ip6tables": &file.IP6Tables, "--userland-proxy": &file.Proxy}
	for _, argument := range arguments {
		name, text, hasValue := strings.Cut(argument, "=") // a Boolean flag never takes the next argument
		if setting := flags[name]; setting != nil {
			isOn, _ := strconv.ParseBool(text) // dockerd does not start with another value
			*setting = isOn || !hasValue
		}
	}
	return PortSettings{Known: true, NoIPTables: !file.IPTables, NoIP6Tables: !file.IP6Tables, NoProxy: !file.Proxy}, nil
}

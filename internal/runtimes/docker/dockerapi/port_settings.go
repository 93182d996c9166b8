package dockerapi

import (
	"strconv"
	"strings"
)

// PortSettings holds the settings of dockerd that decide who can reach its published ports. A field is nil unless the user
// has set it.
type PortSettings struct {
	// Without IPTables or IP6Tables, docker-proxy serves the ports of that IP family, so the host's input rules apply to them.
	IPTables  *bool `json:"iptables,omitempty"`
	IP6Tables *bool `json:"ip6tables,omitempty"`
	// Without UserlandProxy, a container that has no IPv6 address gets no IPv6 clients.
	UserlandProxy *bool `json:"userland-proxy,omitempty"`
}

// FirewallOff returns the name of the setting that turns Docker's firewall rules off for an IP family, or "" if the user
// has not turned them off.
func (s PortSettings) FirewallOff(ipv6 bool) string {
	switch {
	case !ipv6 && isOff(s.IPTables):
		return "iptables"
	case ipv6 && isOff(s.IP6Tables):
		return "ip6tables"
	}
	return ""
}

// ProxyOff reports whether the user has turned docker-proxy off.
func (s PortSettings) ProxyOff() bool { return isOff(s.UserlandProxy) }

func isOff(setting *bool) bool { return setting != nil && !*setting }

// ReadPortSettings returns the settings of the dockerd at a socket. Its API does not report them, so they come from its
// command line and its configuration file.
func ReadPortSettings(socket string) (PortSettings, error) {
	arguments, directory, err := commandLine(socket)
	if err != nil {
		return PortSettings{}, err
	}
	return readPortSettings(arguments, directory)
}

func readPortSettings(arguments []string, directory string) (s PortSettings, _ error) {
	if err := decodeConfigFile(arguments, directory, &s); err != nil {
		return PortSettings{}, err
	}

	flags := map[string]**bool{"--iptables": &s.IPTables, "--ip6tables": &s.IP6Tables, "--userland-proxy": &s.UserlandProxy}
	for _, argument := range arguments {
		name, text, hasValue := strings.Cut(argument, "=") // a Boolean flag never takes the next argument
		if setting := flags[name]; setting != nil {
			isOn, _ := strconv.ParseBool(text) // dockerd does not start with another value
			*setting = new(isOn || !hasValue)
		}
	}
	return s, nil
}

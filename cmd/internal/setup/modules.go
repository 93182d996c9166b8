package setup

import (
	"path/filepath"
	"slices"
)

const modulesFile = "/etc/modules-load.d/dnet.conf"

// usesLegacy reports whether the daemon, with this configuration and the plugin, writes its rules with iptables-legacy.
func (s *dockerSetup) usesLegacy(config *table) bool {
	backend := ""
	for _, line := range config.lines {
		if key, value := split(line); key == "firewallbackend" || key == "daemon.firewallbackend" {
			backend = value
		}
	}
	return backend == "iptables-legacy" || (s.host.legacy && (backend == "" || backend == "iptables"))
}

// loadModules adds steps to the plan that load the kernel modules of iptables-legacy, now and at each boot. It reports
// whether any module is currently missing. The kernel does not load these modules on demand, and the daemon's unit does not
// allow iptables to load them.
func (s *dockerSetup) loadModules() (missing bool, _ error) {
	if s.NoDNS || (!s.legacy && !s.Undo) {
		return false, nil
	}
	if missing = !s.Undo && len(s.host.unloaded) > 0; missing {
		s.Activate = append(s.Activate, slices.Concat([]string{"modprobe", "-a"}, s.host.unloaded))
	}
	return missing, s.file(filepath.Join(s.Root, modulesFile), marker+"\nip_tables\nip6_tables\n", s.Undo)
}

//go:build !linux && !windows

package defaultpath

// Paths on FreeBSD and macOS, which have neither /var/lib nor /run (hier(7)).
const (
	DataDir    = "/var/db/libnetwork"
	ExecRoot   = "/var/run/libnetwork"
	ResolvConf = "/etc/resolv.conf"
)

// PluginSockets returns the directory of plugin sockets.
func PluginSockets() []string { return []string{"/var/run/docker/plugins"} }

// PluginSpecs returns the directories that are searched for plugin .spec and .json files: Docker's standard
// directories, and one under /usr/local for third-party software.
func PluginSpecs() []string {
	return []string{"/etc/docker/plugins", "/usr/lib/docker/plugins", "/usr/local/etc/docker/plugins"}
}

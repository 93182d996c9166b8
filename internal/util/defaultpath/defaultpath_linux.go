package defaultpath

// Paths on Linux.
const (
	DataDir    = "/var/lib/libnetwork"
	ExecRoot   = "/run/libnetwork"
	ResolvConf = "/etc/resolv.conf"
)

// PluginSockets returns Docker's directory of plugin sockets.
func PluginSockets() []string { return []string{"/run/docker/plugins"} }

// PluginSpecs returns Docker's directories of .spec and .json files.
func PluginSpecs() []string { return []string{"/etc/docker/plugins", "/usr/lib/docker/plugins"} }

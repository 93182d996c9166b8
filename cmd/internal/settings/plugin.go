package settings

import (
	"github.com/spf13/pflag"

	"github.com/docker/libnetwork/internal/runtimes/docker/manage"
)

// DefaultPlugin is the plugin's default name.
const DefaultPlugin = "dnet"

// Plugin holds the flags of the standalone Docker plugin. A field with its zero value takes its setting from the
// configuration file, or else the default.
type Plugin struct {
	// Name is the driver's name in Docker; empty means DefaultPlugin. Socket is the path to listen on; empty means Docker's default
	// path for Name.
	Name, Socket string
	// ConfigFile is the path of an optional configuration file, in the same format as dnetd's. The plugin ignores the
	// file's settings for dnetd's own networks and API listeners.
	ConfigFile string
	// DataDir, ExecRoot, HostNamespace and FirewallBackend mean the same as in config.DaemonCfg, but two defaults
	// differ. DataDir defaults to plugin/NAME in the daemon's data directory. FirewallBackend defaults to iptables,
	// because Docker drops packets that no iptables rule has accepted.
	DataDir, ExecRoot, HostNamespace, FirewallBackend string
	// LogFormat is "text" or "json".
	LogFormat string
	// Debug enables debug logging.
	Debug bool
}

// BindFlags adds the flags that fill p. It skips the debug flag if the set already has one.
func (p *Plugin) BindFlags(flags *pflag.FlagSet) {
	flags.StringVar(&p.Name, "name", DefaultPlugin, "driver `name` in Docker")
	flags.StringVar(&p.Socket, "socket", "", "`path` of the socket (default "+manage.Folder+"/NAME.sock)")
	flags.StringVarP(&p.ConfigFile, "cfg-file", "c", "", "configuration `file`, in the daemon's format")
	flags.StringVar(&p.DataDir, "data-dir", "", "`directory` for persistent state (default /var/lib/libnetwork/plugin/NAME)")
	flags.StringVar(&p.ExecRoot, "exec-root", "", "`directory` for runtime files (default /run/libnetwork)")
	flags.StringVar(&p.HostNamespace, "host-namespace", "", "`path` of the network namespace to treat as the host (default: the current one)")
	flags.StringVar(&p.FirewallBackend, "firewall-backend", "", "firewall backend: iptables, nftables or none (default iptables)")
	flags.StringVar(&p.LogFormat, "log-format", "", "log format: text or json")
	if flags.Lookup("debug") == nil {
		flags.BoolVarP(&p.Debug, "debug", "D", false, "enable debug logging")
	}
}

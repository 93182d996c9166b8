// Package settings defines the daemon's flags and their defaults. It has almost no imports, because dnet shows their help without
// linking the daemon.
package settings

import (
	"errors"
	"strconv"

	"github.com/spf13/pflag"

	"github.com/docker/libnetwork/internal/runtimes/docker/manage"
	"github.com/docker/libnetwork/internal/util/defaultpath"
)

// These constants name the environment variables that dnet and dnetd read, and give the default paths and API address.
const (
	// ConfigVariable is the environment variable with the configuration file's path.
	ConfigVariable = "LIBNETWORK_CFG"
	// HostVariable is the environment variable with the address that the daemon listens on and clients connect to.
	HostVariable = "DNET_HOST"
	// DefaultConfigFile is read if it exists and no other file is named.
	DefaultConfigFile = "/etc/default/libnetwork.toml"
	// DefaultHost is where the daemon listens by default.
	DefaultHost = "unix:///run/libnetwork/dnet.sock"
	// DefaultDataDir and DefaultExecRoot duplicate the defaults of package config, because importing that package would
	// link in a TOML parser. One of the daemon's tests checks that the values stay equal.
	DefaultDataDir  = defaultpath.DataDir
	DefaultExecRoot = defaultpath.ExecRoot
)

// Flags holds the daemon's command-line settings. A field with its zero value takes its setting from the configuration
// file, or else the default.
type Flags struct {
	// ConfigFile is the path of the configuration file. If it is empty, $LIBNETWORK_CFG is used. If both are empty,
	// DefaultConfigFile is used. A file named by this field or by the variable must exist. Unknown keys in the file are
	// errors.
	ConfigFile string
	// Hosts are the API's listen addresses: unix:///path, tcp://address:port, or fd:// for the sockets that systemd has
	// opened. Empty means $DNET_HOST or, if that is not set, the addresses in the configuration file.
	Hosts []string
	// SocketGroup and the following fields, up to DefaultSubnet, override the configuration file's settings of the same
	// names; see config.DnetCfg.
	SocketGroup                string
	AllowedHosts               []string
	TLSCACert, TLSCert, TLSKey string
	TokenFile                  string
	LogFormat, LogLevel        string
	PIDFile                    string
	DefaultBridge              string
	DefaultSubnet              string
	// Plugin, if set, is the name under which the daemon also serves as a Docker plugin. PluginSocket is the plugin's
	// socket; empty means Docker's default path for that name.
	Plugin, PluginSocket string
	// DNS is a host address at which the daemon answers DNS queries for container names; see config.DnetCfg.
	DNS string
	// ClusterStore is the cluster store, as PROVIDER://ADDRESS. It overrides scopes.global in the configuration file.
	ClusterStore string
	// DataDir, ExecRoot and ConntrackLimit override the configuration file's settings of the same names; see
	// config.DaemonCfg.
	DataDir, ExecRoot, ConntrackLimit string
	// Debug, Insecure, NoDefaultNetwork and ShutdownClean are nil if the flag is not given, in which case the
	// configuration file decides.
	Debug, Insecure, NoDefaultNetwork, ShutdownClean *bool
}

// BindFlags adds the daemon's flags to the flag set, bound to f's fields. It skips flags that the set already has; the
// caller must fill those fields itself.
func (f *Flags) BindFlags(flags *pflag.FlagSet) {
	own := pflag.NewFlagSet("daemon", pflag.ContinueOnError)
	own.StringVarP(&f.ConfigFile, "cfg-file", "c", "", "configuration `file` (default $"+ConfigVariable+", then "+DefaultConfigFile+")")
	own.StringArrayVarP(&f.Hosts, "host", "H", nil, "listen `address`: unix:///path, tcp://address:port or fd://; repeatable (default "+DefaultHost+")")
	own.StringVar(&f.SocketGroup, "socket-group", "", "`group` that may use the Unix socket")
	own.StringArrayVar(&f.AllowedHosts, "allowed-host", nil, "host `name` that TCP clients may use for the daemon; repeatable")
	own.StringVar(&f.TLSCACert, "tlscacert", "", "CA certificate `file` for verifying clients")
	own.StringVar(&f.TLSCert, "tlscert", "", "server certificate `file`")
	own.StringVar(&f.TLSKey, "tlskey", "", "server key `file`")
	own.StringVar(&f.TokenFile, "token-file", "", "`file` with the bearer token that TCP clients must send")
	own.StringVar(&f.LogFormat, "log-format", "", "log format: text or json")
	own.StringVarP(&f.LogLevel, "log-level", "l", "", "log level: debug, info, warn or error")
	own.StringVar(&f.PIDFile, "pidfile", "", "write the PID to this `file`")
	own.StringVar(&f.DefaultBridge, "default-bridge", "", "Linux bridge of the default network (default dnet0)")
	own.StringVar(&f.DefaultSubnet, "default-subnet", "", "IPv4 `subnet` of the default network")
	own.StringVar(&f.Plugin, "plugin", "", "also serve Docker as a network plugin with this `name`")
	own.StringVar(&f.PluginSocket, "plugin-socket", "", "`path` of the plugin's socket (default "+manage.Folder+"/NAME.sock)")
	own.StringVar(&f.DNS, "dns", "", "also serve container DNS names on this host `address`")
	own.StringVar(&f.ClusterStore, "cluster-store", "", "`url` of an external cluster store: etcd://host:port[,host:port][/prefix], consul://... or zk://...")
	own.StringVar(&f.DataDir, "data-dir", "", "`directory` for persistent state (default "+DefaultDataDir+")")
	own.StringVar(&f.ExecRoot, "exec-root", "", "`directory` for runtime files (default "+DefaultExecRoot+")")
	own.StringVar(&f.ConntrackLimit, "conntrack-limit", "", "`number` of tracked connections that one container may open, or off (default half of nf_conntrack_max)")
	bindSwitch(own, &f.Debug, "debug", "D", "enable debug logging")
	bindSwitch(own, &f.Insecure, "insecure", "", "allow loopback TCP without TLS or a token; gives every local user root access")
	bindSwitch(own, &f.NoDefaultNetwork, "no-default-network", "", "do not create the default network")
	bindSwitch(own, &f.ShutdownClean, "shutdown-clean", "", "delete all sandboxes and networks on shutdown")
	own.VisitAll(func(flag *pflag.Flag) {
		if flags.Lookup(flag.Name) == nil {
			flags.AddFlag(flag)
		}
	})
}

// switchValue is a flag that is true, false, or not given.
type switchValue struct{ to **bool }

func bindSwitch(flags *pflag.FlagSet, to **bool, name, short, usage string) {
	flags.VarPF(switchValue{to}, name, short, usage).NoOptDefVal = "true"
}

// Set implements pflag.Value.
func (s switchValue) Set(text string) error {
	value, err := strconv.ParseBool(text)
	if err != nil {
		return errors.New("want true or false")
	}
	*s.to = &value
	return nil
}

// String implements pflag.Value.
func (s switchValue) String() string {
	return strconv.FormatBool(s.to != nil && *s.to != nil && **s.to)
}

// Type implements pflag.Value.
func (s switchValue) Type() string { return "bool" }

package config

import (
	"errors"
	"maps"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/datastore"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/configfile"
	"github.com/docker/libnetwork/types"
)

// ParseConfig reads a TOML file and returns its settings applied over the defaults. Keys are case-insensitive; the
// package's example lists them.
//
// It returns a types.NotFoundError if the file does not exist, and a types.InternalError if it cannot be read. Bad
// syntax, an unknown key or a bad value returns a types.BadRequestError that names the key and, if known, the line. For
// an unknown key it also suggests the closest valid one.
func ParseConfig(tomlCfgFile string) (*Config, error) {
	f, err := configfile.Read(tomlCfgFile)
	switch {
	case errors.Is(err, cnm.NotFound):
		return nil, types.NotFoundErrorf("%w", err)
	case errors.Is(err, cnm.Internal):
		return nil, types.InternalErrorf("%w", err)
	case err != nil:
		return nil, types.BadRequestErrorf("%w", err)
	}

	c := newConfig()
	c.copySettings(f)

	local := f.Scopes.Local.Client
	global := f.Scopes.Global.Client
	c.ProcessOptions(
		OptionLocalKVProvider(local.Provider), OptionLocalKVProviderURL(local.Address),
		OptionKVProvider(global.Provider), OptionKVProviderURL(global.Address),
	)
	c.LoadDefaultScopes(f.Daemon.DataDir) // fills in the store settings that the file omits

	for scope, client := range map[string]configfile.Client{datastore.LocalScope: local, datastore.GlobalScope: global} {
		tlsConfig, err := client.TLS()
		if err != nil {
			return nil, types.BadRequestErrorf("configuration file %q: store of scope %q: %w", tomlCfgFile, scope, err)
		}
		if tlsConfig != nil {
			c.scope(scope).Client.Config = &datastore.StoreConfig{TLS: tlsConfig}
		}
	}
	return c, nil
}

// copySettings copies all of a file's settings into c, except for the stores.
func (c *Config) copySettings(f *configfile.File) {
	d := &f.Daemon
	c.Daemon.Debug = d.Debug
	c.Daemon.Experimental = d.Experimental
	c.Daemon.Labels = d.Labels
	c.Daemon.DataDir = d.DataDir
	c.Daemon.ExecRoot = d.ExecRoot
	c.Daemon.HostNamespace = d.HostNamespace
	c.Daemon.DefaultNetwork = d.DefaultNetwork
	c.Daemon.DefaultDriver = d.DefaultDriver
	c.Daemon.DefaultAddressPools = d.DefaultAddressPools
	c.Daemon.NeverUse = d.NeverUse
	c.Daemon.FirewallBackend = d.FirewallBackend
	c.Daemon.AcceptMark = d.AcceptMark
	c.Daemon.Announce = AnnounceCfg{Count: d.AnnounceCount, Interval: d.AnnounceInterval}
	c.Daemon.RotateKeys = d.RotateKeys
	c.Daemon.DisableFastPath = d.DisableFastPath
	c.Daemon.ConntrackLimit = string(d.ConntrackLimit)
	c.Daemon.DefaultNetworkOptions = d.DefaultNetworkOptions
	c.Daemon.FlowCache = d.FlowCache

	c.Cluster.Discovery = f.Cluster.Discovery
	c.Cluster.Address = f.Cluster.Address
	c.Cluster.Heartbeat = f.Cluster.Heartbeat
	c.Orchestration = f.Orchestration
	c.Dnet = f.Dnet
}

// Validate returns all problems in the configuration as one types.BadRequestError, or nil. It changes nothing and reads
// no files.
func (c *Config) Validate() error {
	d := &c.Daemon
	daemon := configfile.Daemon{
		DataDir:               d.DataDir,
		ExecRoot:              d.ExecRoot,
		HostNamespace:         d.HostNamespace,
		DefaultNetwork:        d.DefaultNetwork,
		DefaultDriver:         d.DefaultDriver,
		DefaultAddressPools:   d.DefaultAddressPools,
		NeverUse:              d.NeverUse,
		FirewallBackend:       d.FirewallBackend,
		AcceptMark:            d.AcceptMark,
		DefaultNetworkOptions: d.DefaultNetworkOptions,
		AnnounceCount:         d.Announce.Count,
		AnnounceInterval:      d.Announce.Interval,
		RotateKeys:            d.RotateKeys,
		ConntrackLimit:        configfile.ConntrackLimit(d.ConntrackLimit),
	}

	// c.problems has the errors of the options that were applied. A check that passes adds nil, which Err skips.
	problems := slices.Concat(c.problems, daemon.Check(), c.Dnet.Check())
	for _, folder := range slices.Concat(d.Plugins.SocketFolders, d.Plugins.SpecFolders) {
		problems = append(problems, configfile.CheckPath("plugin folder", folder))
	}
	for _, name := range slices.Sorted(maps.Keys(c.Scopes)) {
		// A nil or zero scope configures no store, so there is nothing to check.
		if scope := c.Scopes[name]; scope != nil && *scope != (datastore.ScopeCfg{}) {
			problems = append(problems, configfile.Client{Provider: scope.Client.Provider, Address: scope.Client.Address}.Check(name))
		}
	}
	return badRequest(problems.Err())
}

func badRequest(err error) error {
	if err == nil {
		return nil
	}
	return types.BadRequestErrorf("%w", err)
}

// ParseMark parses DaemonCfg.AcceptMark. A packet matches if its firewall mark ANDed with mask equals mark. An omitted
// mask means all bits, and an empty text yields a zero mask. Invalid text returns a types.BadRequestError.
func ParseMark(text string) (mark, mask uint32, err error) {
	mark, mask, err = configfile.ParseMark(text)
	return mark, mask, badRequest(err)
}

// AddressPool is an address range, Base in CIDR form, that is divided into subnets of prefix length Size.
type AddressPool = configfile.AddressPool

// PoolPrefix is an AddressPool whose base has been parsed.
type PoolPrefix = configfile.PoolPrefix

// Pools parses DefaultAddressPools and NeverUse. Invalid values return a types.BadRequestError, as from Validate.
func (d *DaemonCfg) Pools() (pools []PoolPrefix, never []netip.Prefix, err error) {
	pools, never, err = configfile.ParsePools(d.DefaultAddressPools, d.NeverUse)
	return pools, never, badRequest(err)
}

// DnetCfg configures the dnet daemon. Zero fields select the daemon's defaults.
type DnetCfg = configfile.Dnet

// RoutedAddressCfg is an element of DnetCfg.Floating.
type RoutedAddressCfg = configfile.RoutedAddress

// OrchestrationCfg configures this host as a node of dnet's built-in cluster, which needs no external cluster manager.
type OrchestrationCfg = configfile.Orchestration

// Values of DnetCfg.LogFormat.
const (
	LogText = configfile.LogText
	LogJSON = configfile.LogJSON
)

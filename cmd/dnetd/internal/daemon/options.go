package daemon

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/docker/libnetwork/cmd/internal/settings"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/configfile"
)

// Options holds the command-line settings and the environment for Run.
type Options struct {
	settings.Flags

	// Version is the version that the daemon reports to clients.
	Version string
	// LogOutput is where the log goes; nil means the standard error.
	LogOutput io.Writer
}

// load reads the configuration file, applies the flags over it, and fills in defaults. The returned path is empty if there is no file.
func (o *Options) load() (cfg *configfile.File, path string, err error) {
	path, named := o.ConfigFile, true
	if path == "" {
		path = os.Getenv(settings.ConfigVariable)
	}
	if path == "" {
		path, named = settings.DefaultConfigFile, false
	}
	cfg, err = configfile.Read(path)
	if errors.Is(err, cnm.NotFound) {
		if named {
			return nil, "", cnm.E(fmt.Sprintf("configuration file %q", path), cnm.NotFound, errors.New("does not exist; name one that does"))
		}
		cfg, path, err = configfile.Default(), "", nil
	}
	if err != nil {
		return nil, "", cnm.E("", cnm.Invalid, err)
	}
	if host := os.Getenv(settings.HostVariable); host != "" {
		cfg.Dnet.Hosts = []string{host}
	}
	cfg.Override(o.Flags)
	if o.ClusterStore != "" {
		provider, address, is := strings.Cut(o.ClusterStore, "://")
		if !is || provider == "" || address == "" {
			return nil, "", cnm.E("", cnm.Invalid, fmt.Errorf("--cluster-store %q: want a store and its address, such as etcd://192.0.2.1:2379", o.ClusterStore))
		}
		cfg.Scopes.Global.Client.Provider, cfg.Scopes.Global.Client.Address = provider, address
	}
	fillDefaults(cfg)
	if err := cfg.Check(); err != nil {
		return nil, "", cnm.E("", cnm.Invalid, err)
	}
	return cfg, path, nil
}

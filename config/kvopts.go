package config

import (
	"crypto/tls"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/docker/libnetwork/datastore"
	"github.com/docker/libnetwork/internal/configfile"
)

// These are the keys that OptionKVOpts accepts in its map.
const (
	kvAuthority   = "kv.cacertfile"
	kvCertificate = "kv.certfile"
	kvKey         = "kv.keyfile"
	kvPath        = "kv.path"
	// discoveryPrefix starts the option keys that are meant for the watcher passed to OptionDiscoveryWatcher.
	discoveryPrefix = "discovery."
)

// OptionKVOpts sets additional options for the global scope's store. "kv.cacertfile", "kv.certfile" and "kv.keyfile"
// name PEM files for TLS; set all three or none. "kv.path" and keys that start with "discovery." are meant for the
// watcher passed to OptionDiscoveryWatcher, and are ignored here. Any other key is an error.
func OptionKVOpts(opts map[string]string) Option {
	opts = maps.Clone(opts)
	return func(c *Config) {
		config, err := tlsFromOptions(opts)
		if err != nil {
			c.record("store options: %w", err)
			return
		}
		if config == nil {
			return
		}
		client := &c.scope(datastore.GlobalScope).Client
		if client.Config == nil {
			client.Config = &datastore.StoreConfig{}
		}
		client.Config.TLS = config
	}
}

func tlsFromOptions(opts map[string]string) (*tls.Config, error) {
	files := make(map[string]string)
	for _, key := range slices.Sorted(maps.Keys(opts)) {
		switch {
		case key == kvAuthority || key == kvCertificate || key == kvKey:
			files[key] = opts[key]
		case key == kvPath || strings.HasPrefix(key, discoveryPrefix):
		default:
			return nil, fmt.Errorf("key %q: unknown; use %q, %q and %q", key, kvAuthority, kvCertificate, kvKey)
		}
	}
	if len(files) == 0 {
		return nil, nil
	}
	for _, key := range []string{kvAuthority, kvCertificate, kvKey} {
		if files[key] == "" {
			return nil, fmt.Errorf("key %q: missing; TLS needs %q, %q and %q", key, kvAuthority, kvCertificate, kvKey)
		}
	}
	return configfile.LoadTLS(files[kvAuthority], files[kvCertificate], files[kvKey])
}

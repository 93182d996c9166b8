package datastore

import (
	"crypto/tls"
	"path/filepath"
	"strings"
	"time"

	"github.com/docker/libnetwork/internal/util/defaultpath"
)

// A scope says which hosts share a store's data.
const (
	// LocalScope is the scope of data that belongs to one host.
	LocalScope = "local"
	// GlobalScope is the scope of data shared by all hosts of a cluster.
	GlobalScope = "global"
)

// These constants are the values of ScopeClientCfg.Provider, one for each kind of store.
const (
	// ProviderBolt is a local go.etcd.io/bbolt database file. Its address is the file's path.
	ProviderBolt = "boltdb"
	// ProviderEtcd, ProviderConsul and ProviderZooKeeper are remote stores shared by many hosts. Their address is
	// host:port/prefix; separate several servers with commas.
	ProviderEtcd      = "etcd"
	ProviderConsul    = "consul"
	ProviderZooKeeper = "zk"
	// ProviderMemory is an in-memory store that is lost when the process exits. It has no address.
	ProviderMemory = "memory"
)

const (
	// DefaultDataDir is where data is kept unless the caller says otherwise: /var/lib/libnetwork on Linux.
	DefaultDataDir = defaultpath.DataDir
	// DefaultBucket is the bucket of the local store.
	DefaultBucket = "libnetwork"
	// DefaultConnectionTimeout is how long to wait for the local store file while another process has it locked.
	DefaultConnectionTimeout = time.Second
	// localFile is the path of the local store relative to the data directory. Legacy callers rely on it.
	localFile = "network/files/local-kv.db"
)

// ScopeCfg configures a scope's store.
type ScopeCfg struct {
	Client ScopeClientCfg
}

// ScopeClientCfg holds the provider, address and connection settings of a scope's store.
type ScopeClientCfg struct {
	// Provider names the kind of store, such as ProviderBolt.
	Provider string
	// Address is a file path for a local store, or host:port/prefix for a remote one.
	Address string
	// Config holds further settings; nil means none.
	Config *StoreConfig
}

// StoreConfig holds settings for all kinds of store. Each store ignores the settings that do not apply to it.
type StoreConfig struct {
	// TLS configures TLS for the connection. Nil disables TLS.
	TLS *tls.Config
	// ConnectionTimeout bounds the opening of the store; 0 means the store's default.
	ConnectionTimeout time.Duration
	// Bucket is the bbolt bucket to use; empty means DefaultBucket.
	Bucket string
	// PersistConnection keeps the store open between operations.
	PersistConnection bool
	// Username and Password are empty for a store without login.
	Username string
	Password string
}

// Clone returns a copy of c, including its TLS configuration, or nil if c is nil.
func (c *StoreConfig) Clone() *StoreConfig {
	if c == nil {
		return nil
	}
	out := *c
	out.TLS = c.TLS.Clone()
	return &out
}

// Clone returns a deep copy of cfg, or nil if cfg is nil.
func (cfg *ScopeCfg) Clone() *ScopeCfg {
	if cfg == nil {
		return nil
	}
	out := *cfg
	out.Client.Config = cfg.Client.Config.Clone()
	return &out
}

// IsValid reports whether cfg has a provider and an address. ProviderMemory needs no address. A nil cfg is not valid.
func (cfg *ScopeCfg) IsValid() bool {
	if cfg == nil {
		return false
	}
	provider := strings.TrimSpace(cfg.Client.Provider)
	return provider == ProviderMemory || (provider != "" && strings.TrimSpace(cfg.Client.Address) != "")
}

// DefaultScopes returns the scopes that need no configuration: the local one, in
// the file network/files/local-kv.db below dataDir. An empty dataDir means
// DefaultDataDir.
func DefaultScopes(dataDir string) map[string]*ScopeCfg {
	if dataDir == "" {
		dataDir = DefaultDataDir
	}
	return map[string]*ScopeCfg{
		LocalScope: {Client: ScopeClientCfg{
			Provider: ProviderBolt,
			Address:  filepath.Join(dataDir, localFile),
			Config: &StoreConfig{
				Bucket:            DefaultBucket,
				ConnectionTimeout: DefaultConnectionTimeout,
				PersistConnection: true,
			},
		}},
	}
}

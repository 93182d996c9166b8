// Package backend opens the engine that a configuration file describes. The daemon and the standalone Docker plugin use it.
package backend

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"net/netip"
	"os"
	"strconv"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/configfile"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/nokernel"
	"github.com/docker/libnetwork/internal/kernel/process"
)

// Open opens the engine on the data directory that f names. No other process may be using that directory. If the
// configure callback is not nil, it is called first and may modify the engine's configuration.
func Open(ctx context.Context, f *configfile.File, configure func(*engine.Config) error) (*engine.Engine, error) {
	if nokernel.Selected(nil) {
		return nil, nokernel.Unsupported("the daemon")
	}
	if err := MakeFolder(f.Daemon.ExecRoot); err != nil {
		return nil, cnm.E("create the runtime directory", cnm.Forbidden, err)
	}
	config, err := engineConfig(f)
	if err != nil {
		return nil, err
	}
	if configure != nil {
		if err := configure(&config); err != nil {
			return nil, err
		}
	}
	e, err := engine.Open(ctx, config)
	if err != nil {
		return nil, explain(config.StorePath, err)
	}
	return e, nil
}

// engineConfig translates the configuration file into the engine's configuration. It also opens the node discovery and
// the stores that the file names.
func engineConfig(f *configfile.File) (engine.Config, error) {
	d := &f.Daemon
	out := engine.Config{
		DataDir:          d.DataDir,
		ExecRoot:         d.ExecRoot,
		HostNamespace:    d.HostNamespace,
		DefaultDriver:    d.DefaultDriver,
		Firewall:         d.FirewallBackend,
		AnnounceCount:    configfile.EngineAnnounceCount(d.AnnounceCount),
		AnnounceInterval: d.AnnounceInterval,
		RotateKeys:       d.RotateKeys,
		DisableFastPath:  d.DisableFastPath,
		FlowCache:        d.FlowCache,
		Bridge:           bridgeOptions(&f.Dnet),
	}

	pools, neverUse, err := configfile.ParsePools(d.DefaultAddressPools, d.NeverUse)
	if err != nil {
		return out, err
	}
	for _, pool := range pools {
		out.Pools = append(out.Pools, engine.Pool(pool))
	}
	out.NeverUse = neverUse

	if out.DefaultNetworkOptions, err = configfile.ParseNetworkOptions(d.DefaultNetworkOptions); err != nil {
		return out, err
	}
	if out.AcceptMark, out.AcceptMask, err = configfile.ParseMark(d.AcceptMark); err != nil {
		return out, err
	}
	if out.ConntrackLimit, err = d.ConntrackLimit.Parse(); err != nil {
		return out, err
	}

	out.SetAddress(f.Cluster.Address)
	if out.ServiceMask, err = configfile.ParseServiceMask(f.Dnet.ServiceMask); err != nil {
		return out, err
	}
	if out.RoutedAddresses, err = configfile.ParseRouted(f.Dnet.Floating); err != nil {
		return out, err
	}
	if f.Dnet.DNS != "" {
		out.DNS, _ = netip.ParseAddr(f.Dnet.DNS) // cannot fail: the configuration has been validated
	}

	if f.Cluster.Discovery != "" {
		options := engine.NodeOptions{Self: f.Cluster.Address, Heartbeat: time.Duration(f.Cluster.Heartbeat) * time.Second}
		if out.Nodes, err = engine.OpenNodes(f.Cluster.Discovery, options); err != nil {
			return out, cnm.Wrap("node discovery", err)
		}
	}

	err = configureStores(&out, f.Scopes.Local.Client, f.Scopes.Global.Client)
	return out, err
}

// configureStores sets the engine's local store, and opens the global-scope store if one is configured.
func configureStores(config *engine.Config, local, global configfile.Client) error {
	localOptions, err := storeOptions(local)
	if err != nil {
		return err
	}
	if err := config.SetStore(local.Provider, local.Address, localOptions); err != nil {
		return err
	}
	if global.Provider == "" {
		return nil
	}

	globalOptions, err := storeOptions(global)
	if err != nil {
		return cnm.Wrap("global-scope store", err)
	}
	config.Shared, err = engine.OpenStore(global.Provider, global.Address, globalOptions)
	return cnm.Wrap("global-scope store", err)
}

// bridgeOptions translates the daemon's settings into the bridge driver's options.
func bridgeOptions(d *configfile.Dnet) map[string]string {
	return map[string]string{
		"DefaultBindingIP":    d.DefaultBindingIP,
		"EnableUserlandProxy": strconv.FormatBool(d.UserlandProxy),
		"EnableIPForwarding":  strconv.FormatBool(!d.DisableIPForwarding),
		"EnableIPTables":      strconv.FormatBool(!d.DisableIPTables),
		"EnableIP6Tables":     strconv.FormatBool(!d.DisableIP6Tables),
	}
}

func storeOptions(c configfile.Client) (engine.StoreOptions, error) {
	tls, err := c.TLS()
	if err != nil {
		return engine.StoreOptions{}, cnm.E("", cnm.Invalid, err)
	}
	return engine.StoreOptions{Log: slog.Default(), TLS: tls}, nil
}

// explain improves an error from opening the store file at path. If another process has the file locked, it returns an
// error that names that process. Otherwise it returns err.
func explain(path string, err error) error {
	if path == "" {
		return err
	}
	pid, name, holderErr := process.LockHolder(path)
	if holderErr != nil || pid == 0 || pid == os.Getpid() {
		return err
	}
	return cnm.E("open "+path, cnm.Exists, fmt.Errorf("in use by process %d (%s): one daemon at a time may use a data dir; stop that one, or choose another with --data-dir", pid, name))
}

// MakeFolder creates a directory with mode 0755. An existing one keeps its mode.
func MakeFolder(path string) error {
	if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := os.MkdirAll(path, 0o755); err != nil {
		return err
	}
	return os.Chmod(path, 0o755) // MkdirAll's mode was reduced by the umask
}

// SetLog creates a logger with the format that f specifies, and returns it. It also makes it slog's default logger,
// through which the library logs. A nil writer means stderr.
func SetLog(f *configfile.File, to io.Writer, level slog.Leveler) *slog.Logger {
	if to == nil {
		to = os.Stderr
	}
	options := &slog.HandlerOptions{Level: level}
	var handler slog.Handler = slog.NewTextHandler(to, options)
	if f.Dnet.LogFormat == configfile.LogJSON {
		handler = slog.NewJSONHandler(to, options)
	}
	log := slog.New(handler)
	slog.SetDefault(log)
	return log
}

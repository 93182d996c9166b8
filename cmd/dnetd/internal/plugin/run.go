package plugin

import (
	"cmp"
	"context"
	"errors"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"github.com/docker/libnetwork/cmd/dnetd/internal/backend"
	"github.com/docker/libnetwork/cmd/internal/settings"
	"github.com/docker/libnetwork/internal/configfile"
	"github.com/docker/libnetwork/internal/runtimes/docker/manage"
)

// grace is how long requests in progress may take at shutdown.
const grace = 10 * time.Second

// Options holds the command-line settings and the environment for Run.
type Options struct {
	settings.Plugin
	// LogOutput is where the log goes; nil means the standard error.
	LogOutput io.Writer
	// Version is the program's version.
	Version string
}

// config reads the configuration file and applies the flags over it.
func (o *Options) config() (f *configfile.File, err error) {
	f = configfile.Default()
	if o.ConfigFile != "" {
		if f, err = configfile.Read(o.ConfigFile); err != nil {
			return nil, err
		}
	}
	flags := o.Plugin
	if flags.DataDir == "" && f.Daemon.DataDir == configfile.DefaultDataDir {
		flags.DataDir = filepath.Join(configfile.DefaultDataDir, "plugin", o.Name)
	}
	if flags.DataDir != "" {
		f.Scopes.Local = configfile.Scope{} // do not use the configured local store, which belongs to the daemon
	}
	f.Override(flags)
	f.Daemon.FirewallBackend = cmp.Or(f.Daemon.FirewallBackend, "iptables")
	return f, f.Check()
}

// Run serves Docker until ctx is done or the process receives SIGTERM or SIGINT. Containers stay connected, and the next run adopts
// them.
func Run(ctx context.Context, o Options) (err error) {
	o.Name = cmp.Or(o.Name, settings.DefaultPlugin)
	if err := manage.CheckName(o.Name); err != nil {
		return err
	}
	ctx, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
	defer stop()
	cfg, err := o.config()
	if err != nil {
		return err
	}
	level := slog.LevelInfo
	if cfg.Daemon.Debug {
		level = slog.LevelDebug
	}
	log := backend.SetLog(cfg, o.LogOutput, level)
	e, err := backend.Open(ctx, cfg, nil)
	if err != nil {
		return err
	}
	defer e.Close()
	p, err := Open(ctx, Setup{Name: o.Name, Socket: o.Socket, Engine: e, Log: log})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, p.Close()) }()
	v := e.View()
	log.Info("restored", "networks", len(v.Networks()), "endpoints", len(v.Endpoints()), "data", cfg.Daemon.DataDir, "version", o.Version)
	var group sync.WaitGroup
	defer group.Wait()
	serving, cancel := context.WithCancel(ctx)
	defer cancel()
	group.Go(func() { backend.GrowNeighborTables(serving, e, log) })
	return p.Serve(ctx, grace)
}

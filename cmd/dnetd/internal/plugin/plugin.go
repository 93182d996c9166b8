// Package plugin runs the networks of this machine as a plugin of a container engine: by
// itself, or beside what else a daemon does with its controller.
package plugin

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"path/filepath"
	"slices"
	"time"

	"github.com/docker/libnetwork/engine"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/datastore/bolt"
	"github.com/docker/libnetwork/internal/ipams/builtin"
	"github.com/docker/libnetwork/internal/kernel"
	"github.com/docker/libnetwork/internal/runtimes/docker/lease"
	"github.com/docker/libnetwork/internal/runtimes/docker/manage"
	"github.com/docker/libnetwork/internal/runtimes/docker/server"
	"github.com/docker/libnetwork/internal/runtimes/docker/socket"
)

// Setup says what a plugin is made of.
type Setup struct {
	// Name is what users of the engine call it.
	Name string
	// Socket is where it answers; empty means where engines look for that name.
	Socket string
	// Engine is this library's, which has the networks. Its data dir has the file of the
	// addresses that are managed for the container engine, too.
	Engine *engine.Engine
	// EngineSocket and HasContainer are as in server.Options.
	EngineSocket string
	HasContainer func(ctx context.Context, id string) bool
	Log          *slog.Logger
}

// Plugin answers an engine. Open makes one.
type Plugin struct {
	setup    Setup
	store    cnm.Store
	listener net.Listener
	handler  *server.Server
}

// Open opens the book of addresses and the socket. No request is answered before Serve.
func Open(ctx context.Context, s Setup) (*Plugin, error) {
	if err := manage.CheckName(s.Name); err != nil {
		return nil, err
	}
	if s.Socket == "" {
		s.Socket = manage.SocketPath(s.Name)
	}
	p := &Plugin{setup: s}
	if err := p.open(ctx); err != nil {
		return nil, errors.Join(cnm.Wrap(fmt.Sprintf("plugin %q", s.Name), err), p.Close())
	}
	return p, nil
}

func (p *Plugin) open(ctx context.Context) error {
	s := p.setup
	config := s.Engine.Inside().Config
	// A store in a nil pointer would be none.
	store, err := bolt.Open(filepath.Join(config.DataDir, "leases-"+s.Name+".db"), bolt.Options{})
	if err != nil {
		return err
	}
	p.store = store
	book, err := lease.Open(ctx, store, lease.Options{Pools: pools(config, s.Engine.ID()), Avoid: p.avoid})
	if err != nil {
		return err
	}
	p.handler, err = server.New(server.Options{
		Name: s.Name, Controller: s.Engine, Leases: book, EngineSocket: s.EngineSocket, HasContainer: s.HasContainer, Log: s.Log,
	})
	if err != nil {
		return err
	}
	p.listener, err = socket.Listen(s.Socket)
	return err
}

// pools are those of the engine: only one of the two gives a subnet to a network.
func pools(config engine.Config, id string) builtin.Config {
	out := builtin.Config{ULA: builtin.ULAFor(id), NeverUse: config.NeverUse}
	for _, pool := range config.Pools {
		out.LocalPools = append(out.LocalPools, builtin.PoolBase(pool))
	}
	return out
}

// avoid returns what the host reaches already, and the subnets of all networks, also those
// that the host has no part in.
func (p *Plugin) avoid(ctx context.Context) ([]netip.Prefix, error) {
	host, err := kernel.Open(kernel.Options{HostNamespace: p.setup.Engine.Inside().Config.HostNamespace, Instance: "plugin"})
	if err != nil {
		return nil, err
	}
	prefixes, err := host.Container().Prefixes(ctx, "")
	if err = errors.Join(err, host.Close()); err != nil {
		return nil, err
	}
	for _, n := range p.setup.Engine.View().Networks() {
		for _, subnet := range slices.Concat(n.Subnets4, n.Subnets6) {
			prefixes = append(prefixes, subnet.Pool.Prefix)
		}
	}
	return prefixes, nil
}

// Serve answers until ctx is done, and then gives requests under way the time to end.
func (p *Plugin) Serve(ctx context.Context, grace time.Duration) error {
	p.setup.Log.Info("serving a container engine", "plugin", p.setup.Name, "at", "unix://"+p.setup.Socket)
	return server.Serve(ctx, p.listener, p.handler, grace, p.setup.Log)
}

// RemoveEnded is server.Server.RemoveEnded.
func (p *Plugin) RemoveEnded(ctx context.Context, sb *cnm.Sandbox, confirmed bool) (bool, error) {
	return p.handler.RemoveEnded(ctx, sb, confirmed)
}

// Close gives the socket and the book back, after Serve has returned.
func (p *Plugin) Close() error {
	var errs []error
	if p.listener != nil {
		if err := p.listener.Close(); !errors.Is(err, net.ErrClosed) {
			errs = append(errs, err)
		}
	}
	if p.store != nil {
		errs = append(errs, p.store.Close())
	}
	return errors.Join(errs...)
}

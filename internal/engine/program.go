package engine

import (
	"context"
	"errors"
	"path/filepath"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/datastore/bolt"
	"github.com/docker/libnetwork/internal/kernel/process"
	"github.com/docker/libnetwork/internal/kernel/rootless"
)

// OpenForProgram is Open for a program that embeds the engine. Such a program gets its errors from Open, where the daemon
// starts anyway and lets doctor explain them.
func OpenForProgram(ctx context.Context, config Config) (*Engine, error) {
	if !process.MayManageNetworks() {
		err := errors.New("the process lacks CAP_NET_ADMIN or CAP_SYS_ADMIN; call engine.Rootless at the start of main, or run as root")
		return nil, config.closeStoresAfter(cnm.E("open the engine", Forbidden, err))
	}
	if rootless.InProgram() {
		if err := config.completeRootless(); err != nil {
			return nil, config.closeStoresAfter(err)
		}
	}

	e, err := Open(ctx, config)
	if errors.Is(err, bolt.ErrInUse) {
		err = cnm.E("", Exists, err)
	}
	if err != nil {
		return nil, err
	}

	e.Flows.Enable()
	return e, nil
}

// Rootless gives an unprivileged program the namespaces in which OpenForProgram succeeds. See rootless.EnterProgram.
func Rootless() error { return cnm.Wrap("run without root", rootless.EnterProgram()) }

// completeRootless sets the defaults of a rootless program, which may change neither the machine's network nor the system's
// directories.
func (c *Config) completeRootless() (err error) {
	c.rootlessProgram, c.privateHost = true, c.HostNamespace == ""

	if c.DataDir == "" {
		if c.DataDir, err = rootless.DataDir("libnetwork"); err != nil {
			return err
		}
	}
	if c.ExecRoot == "" {
		c.ExecRoot = filepath.Join(c.DataDir, "run")
	}
	return nil
}

// isRootless reports whether the host is a private namespace, which other machines reach only through relayed ports.
func (c *Config) isRootless() bool { return c.privateHost || rootless.Active() }

// startUplink creates the host namespace of a rootless program. The store must be open: its lock keeps a second process
// from replacing the namespace's file.
func (e opening) startUplink(ctx context.Context) (err error) {
	if !e.Config.privateHost {
		return nil
	}

	e.Config.HostNamespace = filepath.Join(e.Config.ExecRoot, "host-"+ShortID(e.id))
	e.uplink, err = rootless.StartUplink(ctx, e.Config.HostNamespace, e.log)
	return cnm.Wrap("connect to the machine's network", err)
}

package rig

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cluster/membership/manager"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/util/keylock"
)

// RunDaemons is Run for hosts that are in no cluster yet. Each has the daemon's membership manager, with real certificates and the
// real join protocol. The store answers while most etcd members run.
func RunDaemons(t *testing.T, hosts int, test func(*Cluster)) {
	t.Helper()
	Run(t, 0, func(c *Cluster) {
		c.etcd = &etcd{store: c.Store, running: make(map[uint64]bool), hanging: make(map[string]bool)}
		for range hosts {
			c.AddHost()
		}
		test(c)
	})
}

// daemon implements manager.Daemon for one run of a host's daemon.
type daemon struct {
	host    *Host
	manager *manager.Manager
	engine  atomic.Pointer[engine.Engine]

	mu     keylock.Mutex // held while the engine is replaced; guards closed
	closed bool
}

// Membership returns the manager of a running host of RunDaemons.
func (h *Host) Membership() *manager.Manager { return h.daemon.manager }

// Join joins the cluster with a new token from another host.
func (h *Host) Join(ctx context.Context, by *Host) error {
	invitation, err := by.Membership().Invite(ctx, 0, false)
	if err != nil {
		return err
	}
	joined, err := h.Membership().Join(ctx, httpapi.ClusterJoin{Host: invitation.Host, Token: invitation.Token})
	if err == nil && joined.Warning != "" {
		err = fmt.Errorf("%s has joined with a warning: %s", h, joined.Warning)
	}
	return err
}

// directory returns the path of one of the host's directories.
func (h *Host) directory(name string) string {
	return filepath.Join(h.cluster.execRoot, h.String(), name)
}

func (h *Host) startDaemon() error {
	if err := os.MkdirAll(h.directory("run"), 0o700); err != nil {
		return err
	}
	d := &daemon{host: h}
	d.manager = manager.New(manager.Options{
		Daemon: d, DataDir: h.directory("data"), ExecRoot: h.directory("run"), Log: h.cluster.trace.logger(h.String()),
		HostName: h.String(), Network: stack{h}, Etcd: hostEtcd{h}, NoNATTraversal: !h.cluster.NATTraversal,
	})
	h.daemon = d
	return d.manager.Start(d.open)
}

func (d *daemon) open() error {
	e, err := d.host.openEngine(d.manager.Configure)
	if err == nil {
		d.engine.Store(e)
	}
	return err
}

// Engine implements manager.Daemon.
func (d *daemon) Engine() *engine.Engine { return d.engine.Load() }

// Reopen implements manager.Daemon.
func (d *daemon) Reopen(ctx context.Context, change func(context.Context) error) (err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.closed {
		return errors.New("the daemon is shutting down")
	}
	d.Engine().Close()
	if change != nil {
		err = change(context.WithoutCancel(ctx))
	}
	return errors.Join(err, d.open())
}

// stop closes the engine first, which needs the store.
func (d *daemon) stop() {
	d.mu.Lock()
	d.closed = true
	d.Engine().Close()
	d.mu.Unlock()
	d.manager.Stop()
}

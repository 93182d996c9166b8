package cni

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/containernetworking/cni/pkg/types"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/filelock"
	"github.com/docker/libnetwork/internal/kernel/process"
	"github.com/docker/libnetwork/internal/util/apiconn"
)

// Engine is the library's engine in this process, open for one operation. It answers the requests
// that a daemon answers.
type Engine interface {
	// Answer does what a route of the HTTP interface says: see httpserver.Inside.
	Answer(ctx context.Context, method string, path []string, query url.Values, in any) (any, error)
	// ID is the identity that belongs to the records.
	ID() string
	// CloseStore lets other processes at the records, while Close may have to wait until the
	// kernel has freed what was deleted.
	CloseStore() error
	Close()
}

// EngineOptions say how an Engine is opened.
type EngineOptions struct {
	// DataDir is where the records are, and ExecRoot where files are that a reboot makes
	// worthless.
	DataDir, ExecRoot string
	// LockTimeout bounds the wait for records that another process has open.
	LockTimeout time.Duration
	// Firewall is the back end of the packet filter; empty means the one that works.
	Firewall string
	// Announce says that neighbours are to hear of the addresses of new containers.
	Announce bool
}

// backend is where networks and attachments are kept.
type backend struct {
	calls
	conf    *configuration
	process Process
	lock    *filelock.Lock // of the own engine
	// repaired says that the machine has just been compared with the records of the own engine.
	repaired bool
}

// openBackend returns nil if there are no records, and the command makes none.
func (p Process) openBackend(ctx context.Context, command string, c *configuration) (*backend, error) {
	if c.socket == "" {
		return p.openOwn(ctx, command, c)
	}
	address := c.socket
	if strings.HasPrefix(address, "/") {
		address = "unix://" + address
	}
	place, err := apiconn.Parse(address)
	if err != nil {
		return nil, invalid("key \"socket\" with value %q: %s", c.socket, err)
	}
	return &backend{calls: calls{place: place}, conf: c, process: p}, nil
}

// openOwn opens an engine on the records in the data dir, as soon as no other process has it open.
// The first time after a boot, which has left nothing of what the records say, the machine is led to
// them again.
func (p Process) openOwn(ctx context.Context, command string, c *configuration) (*backend, error) {
	if _, err := os.Stat(c.dataDir); errors.Is(err, os.ErrNotExist) && command != commandAdd {
		return nil, nil
	}
	if p.HandOver != nil {
		return nil, p.HandOver()
	}
	deadline := time.Now().Add(c.lockTimeout)
	lock, err := c.lock(ctx, filepath.Join(c.dataDir, "lock"))
	if err != nil {
		return nil, err
	}
	engine, err := p.OpenEngine(ctx, EngineOptions{
		DataDir: c.dataDir, ExecRoot: c.execRoot, LockTimeout: max(time.Until(deadline), time.Second), Firewall: c.firewall,
		// With a MAC address that follows from the IP address neighbours need not hear of it: a
		// packet socket, with which to tell them, takes the kernel 10 ms and more to close.
		Announce: c.attachment.mac != "",
	})
	if err != nil {
		return nil, errors.Join(err, lock.Release())
	}
	b := &backend{calls: calls{own: engine}, conf: c, process: p, lock: lock}
	if err := b.repairOnce(ctx); err != nil {
		return nil, errors.Join(err, b.close())
	}
	return b, nil
}

// repairOnce makes what a boot has wiped out.
func (b *backend) repairOnce(ctx context.Context) error {
	boot, err := process.BootID()
	if err != nil {
		return fail(types.ErrIOFailure, "%s", err)
	}
	if program, err := os.Stat("/proc/self/exe"); err == nil {
		// Another version of the plugin may render the same records otherwise.
		boot += fmt.Sprintf(" %d %d", program.Size(), program.ModTime().UnixNano())
	}
	marker := filepath.Join(b.conf.execRoot, "boot-"+b.own.ID()[:min(12, len(b.own.ID()))])
	if seen, err := os.ReadFile(marker); err == nil && string(seen) == boot {
		return nil
	}
	if !b.repairOwn(ctx, "after a boot") {
		return nil // the next call tries again
	}
	if err = os.MkdirAll(b.conf.execRoot, 0o700); err == nil {
		err = os.WriteFile(marker, []byte(boot), 0o600) // half of it is as good as none
	}
	if err != nil {
		// As if nothing had been repaired, which is no reason to refuse a container, or its end.
		slog.Error("record the boot ID", "error", err)
	}
	return nil
}

// repairOwn leads the machine to what the records of the own engine say, and reports whether it
// could for all of it. A network that cannot be repaired, as its parent is missing, is in the way of
// its own containers only.
func (b *backend) repairOwn(ctx context.Context, why string) bool {
	b.repaired = true
	err := b.repairAll(ctx)
	if err != nil {
		slog.Error("repair host networking "+why, "error", err)
	}
	return err == nil
}

// repairAll returns what could not be repaired as an error. A daemon has networks of others, whose
// troubles are not the plugin's.
func (b *backend) repairAll(ctx context.Context) error {
	report, err := b.repair(ctx, nil)
	if err == nil && b.own != nil && len(report.Errors) > 0 {
		err = cnm.E("", cnm.Internal, errors.New(strings.Join(report.Errors, "; ")))
	}
	return err
}

func (b *backend) close() error {
	if b.own == nil {
		return nil
	}
	// The next operation need not wait until the kernel has freed what this one deleted.
	err := errors.Join(b.own.CloseStore(), b.lock.Release())
	b.own.Close()
	return err
}

// lock keeps the processes apart that use one data dir, or one daemon. The store has a lock of
// its own, which is tried every 50 ms; this one lets the next in at once.
func (c *configuration) lock(ctx context.Context, path string) (*filelock.Lock, error) {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return nil, fail(types.ErrIOFailure, "lock: %s", err)
	}
	ctx, cancel := context.WithTimeout(ctx, c.lockTimeout)
	defer cancel()
	lock, err := filelock.Acquire(ctx, path)
	switch {
	case err == nil:
		return lock, nil
	case errors.Is(err, cnm.Timeout):
		return nil, fail(types.ErrTryAgainLater, "lock %q: held by another operation for %s; the key \"lockTimeout\" sets how long to wait", path, c.lockTimeout)
	case errors.Is(err, cnm.Unsupported):
		return nil, fail(types.ErrPluginNotAvailable, "%s", err)
	}
	return nil, fail(types.ErrIOFailure, "%s", err)
}

// lockDaemon keeps calls apart that make networks of the daemon, or delete them. Without a daemon
// they are apart already.
func (b *backend) lockDaemon(ctx context.Context) (release func(), _ error) {
	if b.own != nil {
		return func() {}, nil
	}
	lock, err := b.conf.lock(ctx, filepath.Join(b.conf.execRoot, "daemon.lock"))
	if err != nil {
		return nil, err
	}
	return func() { _ = lock.Release() }, nil // nothing was written
}

// withoutDaemon does something to what was made without a daemon, for a configuration that names one
// now. If it cannot be looked at, that is logged, and no reason to refuse what the daemon can do.
func (b *backend) withoutDaemon(ctx context.Context, do func(*backend) error) (err error) {
	if b.own != nil {
		return nil
	}
	own, err := b.process.openOwn(ctx, commandDelete, b.conf)
	if err != nil {
		slog.Error("inspect networks created without the daemon", "error", err)
		return nil
	}
	if own == nil {
		return nil
	}
	defer func() { err = joined([]error{err, own.close()}) }()
	return do(own)
}

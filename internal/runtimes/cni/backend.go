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

// Engine is an in-process libnetwork engine, opened for one CNI operation. It serves the same requests as a daemon.
type Engine interface {
	// Answer handles one REST API request; see httpserver.Inside.
	Answer(ctx context.Context, method string, path []string, query url.Values, in any) (any, error)
	// ID returns the controller's ID, which is stored with the records.
	ID() string
	// CloseStore closes the data store so that other processes can open it. Call it before Close, which may have to
	// wait for the kernel to free deleted links.
	CloseStore() error
	Close()
}

// EngineOptions configures an in-process Engine.
type EngineOptions struct {
	// DataDir is the directory for persistent state. ExecRoot is the directory for runtime files that do not survive a
	// reboot.
	DataDir, ExecRoot string
	// LockTimeout limits the wait for a store that another process has open.
	LockTimeout time.Duration
	// Firewall is the firewall backend. Empty selects one automatically.
	Firewall string
	// Announce enables gratuitous ARP and neighbour advertisements for new containers' addresses.
	Announce bool
}

// backend is the daemon or in-process engine that holds networks and attachments.
type backend struct {
	calls
	conf    *configuration
	process Process
	lock    *filelock.Lock // held while the in-process engine is open
	// repaired is set once this plugin call has made the kernel state match the in-process engine's records.
	repaired bool
}

// openBackend connects to the configured daemon, or opens the in-process engine. It returns a nil backend if the engine
// has no data directory yet and the command is not ADD, because there is then nothing to do.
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

// openOwn opens the in-process engine on the data directory, after waiting for any other process to close it. The first
// call after a boot also restores the kernel state from the records.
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
		// Send gratuitous ARP only if the runtime chose the MAC address. Otherwise the MAC address is derived from the
		// IP address, and neighbours' caches cannot be stale. Skipping the announcement saves a packet socket, which
		// takes the kernel 10 ms or more to close.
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

// repairOnce restores the kernel state from the records, once per boot and plugin version.
func (b *backend) repairOnce(ctx context.Context) error {
	boot, err := process.BootID()
	if err != nil {
		return fail(types.ErrIOFailure, "%s", err)
	}
	if program, err := os.Stat("/proc/self/exe"); err == nil {
		// Append the executable's size and modification time to the boot ID, so that an upgrade also triggers a repair.
		// Another version of the plugin may derive different kernel state from the same records.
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
		err = os.WriteFile(marker, []byte(boot), 0o600) // a partial write only causes another repair
	}
	if err != nil {
		// Do not fail this ADD or DEL. If the boot ID is not saved, the next plugin call merely repeats the repair.
		slog.Error("record the boot ID", "error", err)
	}
	return nil
}

// repairOwn makes the kernel state match the in-process engine's records, and reports whether that fully succeeded. It
// only logs errors, because a network that cannot be repaired, such as one whose parent link is missing, affects only
// its own containers.
func (b *backend) repairOwn(ctx context.Context, why string) bool {
	b.repaired = true
	err := b.repairAll(ctx)
	if err != nil {
		slog.Error("repair host networking "+why, "error", err)
	}
	return err == nil
}

// repairAll runs a repair. With the in-process engine, it returns an error for anything that could not be fixed. With a
// daemon it ignores such failures, because they may concern other users' networks.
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
	// Release the store and the lock first, so that the next plugin call need not wait for the kernel to free deleted
	// links.
	err := errors.Join(b.own.CloseStore(), b.lock.Release())
	b.own.Close()
	return err
}

// lock takes the file lock that serialises the plugin processes that use one data directory or one daemon. The store
// has its own lock, but waiters poll that every 50 ms, whereas this lock wakes the next process at once.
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

// lockDaemon takes the file lock that serialises the plugin processes which create or delete networks in the daemon.
// With the in-process engine it does nothing, because that engine's lock already serialises all plugin processes.
func (b *backend) lockDaemon(ctx context.Context) (release func(), _ error) {
	if b.own != nil {
		return func() {}, nil
	}
	lock, err := b.conf.lock(ctx, filepath.Join(b.conf.execRoot, "daemon.lock"))
	if err != nil {
		return nil, err
	}
	return func() { _ = lock.Release() }, nil // the lock file holds no data, so an error loses nothing
}

// withoutDaemon calls a function with a backend for the in-process engine, although the configuration names a daemon.
// This gives access to networks and attachments that were created before the daemon was configured. If the engine
// cannot be opened, the error is only logged, because the daemon can still serve the request.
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

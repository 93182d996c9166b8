package runtimes

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/netns"
	"github.com/docker/libnetwork/internal/kernel/process"
	"github.com/docker/libnetwork/internal/util/backoff"
)

// This file learns of a container's end from the kernel, because its runtime may have crashed, may hang, or may skip the
// teardown. A container whose main process has exited loses its services, names and ports. It keeps its endpoints as long
// as its namespace exists, because its runtime may still release them, or start another process there.

const (
	// teardownTime is how long a runtime gets to disconnect a container that has ended. That usually takes a tenth of a
	// second, in which the container's kernel sends what its sockets still hold.
	teardownTime = time.Second
	// maxReleasePause bounds the backoff after a failure to change a dead container's records, as on a full disk.
	maxReleasePause = time.Minute
	// processNamespace is the path of a process's network namespace. ctr and nerdctl pass such a path to CNI.
	processNamespace = "/proc/%d/ns/net"
)

// exitWatch is the watch on a container's main process.
type exitWatch struct {
	process cnm.Process
	cancel  context.CancelFunc
}

// identifyProcess returns the identity of a process if it runs in a sandbox's network namespace, and otherwise zero. The check
// is needed because a runtime in another PID namespace reports PIDs that mean nothing here.
func identifyProcess(sb *cnm.Sandbox, pid int) cnm.Process {
	p, err := process.Open(pid)
	if err != nil {
		return cnm.Process{}
	}
	defer p.Close() //nolint:errcheck // nothing was written

	its, itsErr := os.Stat(fmt.Sprintf(processNamespace, pid))
	wanted, wantedErr := os.Stat(sb.NamespacePath())
	if itsErr != nil || wantedErr != nil || !os.SameFile(its, wanted) {
		return cnm.Process{}
	}
	return cnm.Process{PID: pid, Start: p.Start}
}

// mainProcessOf returns the process with which a sandbox's container ends, or zero if none is known. Start is zero if only
// the namespace's path names the process. The sandbox may be nil.
func (f *follower) mainProcessOf(sb *cnm.Sandbox) (p cnm.Process) {
	if sb == nil {
		return p
	}
	if sb.Runtime.Process.PID != 0 || !f.isAttachedByCNI(sb) {
		return sb.Runtime.Process
	}

	if _, err := fmt.Sscanf(sb.Namespace.Path, processNamespace, &p.PID); err != nil {
		return cnm.Process{}
	}
	return p
}

// isAttachedByCNI reports whether the CNI or netavark plugin has connected a sandbox.
func (f *follower) isAttachedByCNI(sb *cnm.Sandbox) bool {
	isOfPlugin := func(ep *cnm.Endpoint) bool { return ep.Labels[cnm.LabelCNIContainer] != "" }

	return sb.Namespace.Kind == cnm.Given && slices.ContainsFunc(f.Engine.View().Members(sb.ID), isOfPlugin)
}

// hasLostNamespace reports whether the namespace of a container of CNI or netavark is gone. For Docker, see removeEnded.
func (f *follower) hasLostNamespace(sb *cnm.Sandbox) bool {
	if !f.isAttachedByCNI(sb) {
		return false
	}

	exists, err := netns.Same(sb.Namespace.Path, sb.Namespace.Identity)
	return !exists && err == nil
}

// watchExit starts, replaces or ends the watch on a container's main process, to match its sandbox's record. It does not block.
func (f *follower) watchExit(ctx context.Context, id string) {
	f.mu.Lock()
	defer f.mu.Unlock()

	main := f.mainProcessOf(f.Engine.View().Sandbox(id))
	if watch, isWatched := f.exitWatches[id]; isWatched {
		if watch.process == main {
			return
		}
		watch.cancel()
		delete(f.exitWatches, id)
	}
	if main.PID == 0 {
		return
	}

	watching, cancel := context.WithCancel(ctx)
	f.exitWatches[id] = exitWatch{process: main, cancel: cancel}
	f.group.Go(func() {
		err := f.awaitProcess(watching, id, main)
		if err == nil {
			f.handleExit(watching, id, main)
		} else if watching.Err() == nil {
			f.Log.Warn("cannot watch a container's process; only its runtime will report its exit", "sandbox", id, "error", err)
		}
	})
}

// awaitProcess returns nil once a container's main process has exited, which may have been before the daemon started.
func (f *follower) awaitProcess(ctx context.Context, id string, main cnm.Process) error {
	p, err := process.Open(main.PID)
	if errors.Is(err, cnm.NotFound) {
		return nil
	}
	if err != nil {
		return err
	}
	defer p.Close() //nolint:errcheck // nothing was written

	isPIDReused := p.Start != main.Start
	if main.Start == 0 {
		sb := f.Engine.View().Sandbox(id)
		isPIDReused = sb == nil || f.hasLostNamespace(sb)
	}
	if isPIDReused {
		return nil
	}
	return p.Wait(ctx)
}

// handleExit takes a container out of its services at once. Unless its runtime disconnects it within teardownTime, which ends
// ctx, handleExit then releases the rest.
func (f *follower) handleExit(ctx context.Context, id string, main cnm.Process) {
	markStopped := func(sb *cnm.Sandbox, hasExited bool) error {
		// A commit that is cancelled halfway would only be rolled back.
		return f.Engine.EditContainer(context.WithoutCancel(ctx), sb, func(sb *cnm.Sandbox, _ []*cnm.Endpoint) {
			if f.mainProcessOf(sb) == main { // otherwise the container runs again
				sb.Runtime.Health = healthStopped
				sb.Runtime.Exited = sb.Runtime.Exited || hasExited
			}
		})
	}

	v := f.Engine.View()
	if sb := v.Sandbox(id); sb != nil && slices.ContainsFunc(v.Members(id), v.IsBackend) {
		_ = markStopped(sb, false) // the next step repeats it, and reports errors
	}
	if backoff.Sleep(ctx, teardownTime) != nil {
		return
	}

	f.retryRelease(ctx, func() error {
		sb := f.Engine.View().Sandbox(id)
		switch {
		case sb == nil || sb.Runtime.Exited:
			return nil
		case f.hasLostNamespace(sb):
			return f.deleteDead(ctx, sb)
		}

		err := markStopped(sb, true)
		if err == nil {
			f.Log.Info("a container has exited, and its runtime has not disconnected it; released its names and ports", "container", sb.Called())
		}
		return err
	})
}

// watchNamespaces deletes the containers of CNI and netavark whose namespace is unmounted without a teardown, until ctx is done.
func (f *follower) watchNamespaces(ctx context.Context) {
	changed := make(chan struct{}, 1)
	f.group.Go(func() {
		err := netns.WatchMounts(ctx, func() {
			if len(changed) == 0 {
				changed <- struct{}{} // there is no other sender
			}
		})
		if err != nil {
			f.Log.Warn("cannot watch network namespaces; a container that ends without a teardown stays until dnet repair", "error", err)
		}
	})

	for {
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
		if backoff.Sleep(ctx, teardownTime) != nil { // this also limits the cost of a burst of mounts
			return
		}

		f.retryRelease(ctx, func() (err error) {
			for _, sb := range f.Engine.View().Sandboxes() {
				if f.hasLostNamespace(sb) {
					err = errors.Join(err, f.deleteDead(ctx, sb))
				}
			}
			return err
		})
	}
}

// deleteDead deletes a sandbox whose namespace is gone.
func (f *follower) deleteDead(ctx context.Context, sb *cnm.Sandbox) error {
	err := f.Engine.DeleteSandbox(context.WithoutCancel(ctx), sb)
	if err == nil {
		f.Log.Info("removed a container whose network namespace is gone", "container", sb.Called())
	}
	if errors.Is(err, cnm.NotFound) {
		return nil
	}
	return err
}

// retryRelease calls release until it succeeds, its container is deleted, or ctx is done. It logs only the first error.
func (f *follower) retryRelease(ctx context.Context, release func() error) {
	retry := backoff.Backoff{First: teardownTime, Max: maxReleasePause}

	for isFirst := true; ; isFirst = false {
		err := release()
		if err == nil || errors.Is(err, cnm.NotFound) || ctx.Err() != nil {
			return
		}
		if isFirst {
			f.Log.Error("release the names and ports of a container that has ended; retrying", "error", err)
		}
		if retry.Wait(ctx) != nil {
			return
		}
	}
}

// findRestarted gives an exited podman container its names and ports back if a process runs in its namespace again. It stands
// in for an inspection that has failed.
func (f *follower) findRestarted(ctx context.Context, sb *cnm.Sandbox) {
	pid, _ := process.InNamespace(sb.NamespacePath()) // zero after an error
	main := identifyProcess(sb, pid)
	if main.PID == 0 {
		return
	}

	_ = f.Engine.EditContainer(ctx, sb, func(sb *cnm.Sandbox, _ []*cnm.Endpoint) { // the next attempt to inspect repeats it
		if sb.Runtime.Exited {
			sb.Runtime.Process, sb.Runtime.Exited, sb.Runtime.Health = main, false, ""
		}
	})
}

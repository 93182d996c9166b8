package fleet

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/backoff"
)

// lockInterval is the time between two attempts to take a lock. An agent does not wait for one.
const lockInterval = 200 * time.Millisecond

// noProject, in the place of a project's name, makes an agent release its lock.
const noProject = ""

// LockProject takes a project's lock on all hosts. If another command has it, LockProject fails or,
// with WaitsForLock, waits. All commands lock the hosts in one order, so those that wait cannot block each other.
func (f *Fleet) LockProject(ctx context.Context, name string, waitsForLock bool) error {
	announce := sync.OnceFunc(func() { f.Notef("waiting for another command that is changing project %s\n", name) })

	hosts := f.ListAgents()
	slices.SortStableFunc(hosts, func(a, b *Host) int { return strings.Compare(a.ID, b.ID) })

	for _, h := range hosts {
		err := h.setLock(ctx, name)
		for waitsForLock && errors.Is(err, cnm.Conflict) {
			announce()
			if err := backoff.Sleep(ctx, lockInterval); err != nil {
				return err
			}
			err = h.setLock(ctx, name)
		}

		if errors.Is(err, cnm.Conflict) {
			err = fmt.Errorf("another command is changing project %s, and holds its lock on %s; wait until it has ended", name, h.Name)
			return cnm.E("", cnm.Conflict, err)
		}
		if err != nil {
			return cnm.Wrap(h.Name, err)
		}
		f.locked = append(f.locked, h)
	}

	return nil
}

// UnlockProject releases the project's locks without waiting for the command to end. It also tries the hosts that have
// become unreachable since they were locked, but ignores their errors.
func (f *Fleet) UnlockProject(ctx context.Context) error {
	for _, h := range slices.Backward(f.locked) {
		if err := h.setLock(ctx, noProject); err != nil && f.Unreachable[h.Name] == nil {
			return cnm.Wrap(h.Name, err)
		}
	}
	f.locked = nil

	return nil
}

// setLock takes the lock of a project on a host, or releases it if name is noProject.
func (h *Host) setLock(ctx context.Context, name string) error {
	ctx, cancel := WithRequestTimeout(ctx)
	defer cancel()

	return h.Link.Agent.Lock(ctx, name)
}

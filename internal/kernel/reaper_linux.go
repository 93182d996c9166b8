package kernel

import (
	"context"
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/docker/libnetwork/internal/kernel/rtnl"
	"github.com/docker/libnetwork/internal/util/backoff"
)

// reaperWorkers is the maximum number of concurrent link deletions. Each deletion blocks a thread in the kernel, but
// concurrent deletions share their RCU grace periods.
const reaperWorkers = 32

// reaper deletes links in the background. RTM_DELLINK returns only once the links are unreferenced, after about 17 ms,
// but the links disappear from the kernel's link list much sooner. So a worker goroutine waits for the reply, while the
// caller polls only until the links disappear. The table gives median times in milliseconds, on 2 cores with Linux
// 6.18, for ports of a bridge that is up:
//
//	links                             1     4    16    64   200
//	disappear, deleted one by one   1.2   5.6    29   131   473
//	disappear, deleted as a group   1.2   1.3   3.6    15    67
//	RTM_DELLINK returns              17    17    20    30    91
type reaper struct {
	slots chan struct{}

	mu   sync.Mutex // guards the fields below
	idle []*rtnl.Conn
	// dying holds the indexes of the host links that are being deleted.
	dying map[int]bool
	ended *sync.Cond // signalled when a deletion has ended
}

func newReaper() *reaper {
	r := &reaper{slots: make(chan struct{}, reaperWorkers), dying: make(map[int]bool)}
	r.ended = sync.NewCond(&r.mu)
	return r
}

// note marks the given host links as being deleted, or removes that mark if the "dying" parameter is false. It does
// nothing for links in other namespaces.
func (r *reaper) note(s *openNamespace, indexes []int, dying bool) {
	if s.name != "" {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, index := range indexes {
		if dying {
			r.dying[index] = true
		} else {
			delete(r.dying, index)
		}
	}
	r.ended.Broadcast()
}

// isDying reports whether a link of the host is being deleted.
func (r *reaper) isDying(index int) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.dying[index]
}

// finish waits for the pending deletions of host links, and reports whether there were any.
func (r *reaper) finish() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := slices.Collect(maps.Keys(r.dying))
	for slices.ContainsFunc(now, func(index int) bool { return r.dying[index] }) {
		r.ended.Wait()
	}
	return len(now) > 0
}

// deletion is a link deletion in progress.
type deletion struct {
	space   *openNamespace
	indexes []int
	result  chan error
}

// start starts deleting links of a namespace in the background.
func (r *reaper) start(ctx context.Context, s *openNamespace, indexes []int) (*deletion, error) {
	request := rtnl.DeleteLink(indexes[0])
	if len(indexes) > 1 {
		// Move the links into a temporary interface group, so that one request deletes them all. Use a high group
		// number, since other programs count from 0.
		group := rand.Uint32() | 1<<31
		marks := make([]rtnl.Request, len(indexes))
		for i, index := range indexes {
			marks[i] = rtnl.SetLinkGroup(index, group)
		}
		errs, err := s.conn.ExecuteAll(ctx, marks...)
		if err != nil {
			return nil, err
		}
		for _, err := range errs {
			if err != nil && !gone(err) {
				return nil, err
			}
		}
		request = rtnl.DeleteLinkGroup(group)
	}
	d := &deletion{space: s, indexes: indexes, result: make(chan error, 1)}
	s.acquire()
	r.note(s, indexes, true)
	go func() {
		defer s.release()
		defer r.note(s, indexes, false)
		r.slots <- struct{}{}
		defer func() { <-r.slots }()
		d.result <- r.execute(s, request)
	}()
	return d, nil
}

// execute runs a deletion request on a separate socket, so that the namespace's main socket is not blocked.
func (r *reaper) execute(s *openNamespace, request rtnl.Request) error {
	conn, err := r.conn(s)
	if err != nil {
		return err
	}
	err = conn.Execute(context.Background(), request)
	if s.name == "" {
		r.mu.Lock()
		r.idle = append(r.idle, conn)
		r.mu.Unlock()
	} else {
		_ = conn.Close()
	}
	if err != nil && gone(err) {
		return nil
	}
	return err
}

// conn returns a netlink socket in the namespace. Sockets in the host's namespace are reused.
func (r *reaper) conn(s *openNamespace) (conn *rtnl.Conn, err error) {
	if s.name == "" {
		r.mu.Lock()
		defer r.mu.Unlock()
		if n := len(r.idle); n > 0 {
			conn, r.idle = r.idle[n-1], r.idle[:n-1]
			return conn, nil
		}
	}
	err = s.namespace.Do(func() (err error) {
		conn, err = rtnl.Dial()
		return err
	})
	return conn, err
}

// wait polls until the kernel no longer reports the links, or until the deletion fails. Few polls are needed, because
// each link lookup blocks on the kernel lock that the deletion holds.
func (d *deletion) wait(ctx context.Context) error {
	left := d.indexes
	for pause := (backoff.Backoff{First: 50 * time.Microsecond, Max: time.Millisecond}); len(left) > 0; {
		select {
		case err := <-d.result:
			return err
		case <-time.After(pause.Next()):
		}
		found := make([]rtnl.Link, len(left))
		requests := make([]rtnl.Request, len(left))
		for i, index := range left {
			requests[i] = rtnl.GetLinkByIndex(index, &found[i])
		}
		errs, err := d.space.conn.ExecuteAll(ctx, requests...)
		if err != nil {
			return err
		}
		var still []int
		for i, err := range errs {
			switch {
			case err == nil:
				still = append(still, left[i])
			case !gone(err):
				return err
			}
		}
		left = still
	}
	return nil
}

// close closes the idle sockets. It must be called after the last deletion.
func (r *reaper) close() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	var errs []error
	for _, conn := range r.idle {
		errs = append(errs, conn.Close())
	}
	r.idle = nil
	return errors.Join(errs...)
}

package kernel

import (
	"errors"
	"sync"

	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/cnm"
)

// resident is a thread that stays in the host's network namespace, and runs frequent, short operations there, such as
// binding a port. Such an operation takes less time than entering the namespace, or even than waking this thread.
// Callers therefore group several operations in one call of [resident.do]. Nested calls of that method run directly,
// without another wake-up.
type resident struct {
	h     *host
	once  sync.Once
	calls chan call
	ended chan struct{}
	err   error // why the thread could not start
	id    int   // thread ID
}

type call struct {
	fn   func() error
	done chan error
}

func newResident(h *host) *resident {
	return &resident{h: h, calls: make(chan call), ended: make(chan struct{})}
}

// do runs fn on the thread that stays in the host's network namespace. If the process itself is in that namespace, fn
// runs on the calling goroutine instead. fn must not block.
func (r *resident) do(fn func() error) error {
	if r.h.path == "" && r.h.ctx.Err() == nil {
		return fn()
	}
	r.once.Do(r.start)
	if r.err != nil {
		return r.err
	}
	if unix.Gettid() == r.id {
		return fn()
	}
	c := call{fn, make(chan error, 1)}
	select {
	case r.calls <- c:
		return <-c.done
	case <-r.h.ctx.Done():
		return cnm.E("", cnm.Unavailable, errors.New("the host is closed"))
	}
}

func (r *resident) start() {
	s, err := r.h.space("")
	if err != nil {
		r.err = err
		close(r.ended)
		return
	}
	entered := make(chan error, 2) // the second slot takes the result of namespace.Do, which nobody reads after a successful start
	go func() {
		defer close(r.ended)
		defer s.release()
		entered <- s.namespace.Do(func() error {
			r.id = unix.Gettid()
			entered <- nil
			r.serve()
			return nil
		})
	}()
	if r.err = <-entered; r.err != nil {
		<-r.ended
	}
}

// serve runs the submitted functions until the host is closed.
func (r *resident) serve() {
	for {
		select {
		case c := <-r.calls:
			c.done <- c.fn()
		case <-r.h.ctx.Done():
			return
		}
	}
}

// close waits until the thread has left the namespace. The host's context must be done.
func (r *resident) close() {
	r.once.Do(func() { close(r.ended) })
	<-r.ended
}

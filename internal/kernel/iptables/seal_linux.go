package iptables

import (
	"errors"

	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/kernel/errno"
	"github.com/docker/libnetwork/internal/kernel/nftevents"
	"github.com/docker/libnetwork/internal/kernel/nlsocket"
)

// changeDetector detects, without a subprocess, whether another program has changed our tables.
type changeDetector interface {
	// broken returns how many times the detector has seen another program change the tables.
	broken() int
	// use tells the detector that we have chains in an IP family, so that it should watch that family's tables.
	use(family)
	// ours tells the detector that our own subprocess has just changed the tables, so that the change is not attributed
	// to another program. It must be called after each such change.
	ours()
	close() error
}

// inspect discards the cached kernel state if another program has changed the tables.
func (f *Filter) inspect() error {
	if f.seal == nil {
		err := f.inside(func() (err error) {
			f.seal, err = f.newSeal()
			return err
		})
		if err != nil {
			return errno.Wrap("look for changes", err)
		}
	}
	if n := f.seal.broken(); n != f.seen {
		f.seen = n
		clear(f.states)
	}
	return nil
}

// newSeal returns the changeDetector for the iptables variant in use. It must be called on a thread in the host's
// namespace.
func (f *Filter) newSeal() (changeDetector, error) {
	if f.variant == VariantLegacy {
		return newSizeSeal()
	}
	socket, err := nftevents.Subscribe(sealBuffer, 0)
	if err != nil {
		return nil, err
	}
	return &eventSeal{socket: socket, buffer: make([]byte, 64<<10), foreign: f.foreign}, nil
}

// sealBuffer is the event socket's buffer size in bytes, enough for about a thousand rules. After an overrun, the rules
// are read again.
const sealBuffer = 1 << 20

// eventSeal is the changeDetector for iptables-nft. It reads nf_tables events. The kernel queues those events before
// the process that caused them exits.
type eventSeal struct {
	socket  *nlsocket.Socket
	buffer  []byte
	foreign func(nftevents.Message) bool
	count   int
}

func (s *eventSeal) broken() int {
	for {
		n, err := s.socket.Receive(s.buffer)
		switch {
		case errors.Is(err, unix.EAGAIN):
			return s.count
		case errors.Is(err, unix.EINTR):
		case errors.Is(err, unix.ENOBUFS):
			s.count++
		case err != nil:
			s.count++
			return s.count
		case n > len(s.buffer) || nftevents.Any(s.buffer[:n], s.foreign):
			s.count++
		}
	}
}

func (s *eventSeal) use(family) {}

// ours consumes the nf_tables events that our own iptables subprocess has just caused. They must be read right away,
// while the subprocess's PID is still remembered. Later they would be mistaken for another program's changes.
func (s *eventSeal) ours() { s.broken() }

func (s *eventSeal) close() error { return s.socket.Close() }

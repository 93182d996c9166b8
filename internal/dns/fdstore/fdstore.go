// Package fdstore keeps the sockets of containers' DNS servers in systemd's file descriptor store,
// which has them while the daemon restarts, and passes them on to its next process. What systemd
// does is in sd_notify(3), at FDSTORE=, and in systemd.service(5), at FileDescriptorStoreMax=.
package fdstore

import (
	"errors"
	"net"
	"os"
	"strings"
	"sync"
	"syscall"

	"github.com/docker/libnetwork/internal/cnm"
)

// prefix distinguishes stored sockets from those of socket units.
const prefix = "dns-"

// NameLength is the length in bytes of the names in the store. All come to the next process in one
// variable, and if that has more than 128 KiB (MAX_ARG_STRLEN, execve(2)) systemd cannot start it.
const NameLength = len(prefix) + 12

// Store implements cnm.SocketStore.
type Store struct {
	notify Notify

	mu   sync.Mutex // guards what follows
	left map[string]server
	// used are the sockets that an engine of this process has.
	used map[string]server
}

// Notify sends a datagram of sd_notify(3), with a control message of unix(7) that passes
// descriptors on. Without systemd it does nothing.
type Notify func(state string, control ...byte) error

// server has the sockets of a DNS server.
type server struct {
	packets net.PacketConn
	streams net.Listener
}

// New returns the store with what an earlier process has kept there. Of the files that systemd has
// passed on, which bear the names that it knows them by, the others are returned.
func New(notify Notify, passed []*os.File) (s *Store, others []*os.File) {
	s = &Store{notify: notify, left: make(map[string]server), used: make(map[string]server)}
	for _, file := range passed {
		if !strings.HasPrefix(file.Name(), prefix) {
			others = append(others, file)
			continue
		}
		kept := s.left[file.Name()]
		if packets, err := net.FilePacketConn(file); err == nil {
			kept.packets = packets
		} else if streams, err := net.FileListener(file); err == nil {
			kept.streams = streams
		}
		s.left[file.Name()] = kept
		_ = file.Close() // the sockets have descriptors of their own
	}
	return s, others
}

func nameOf(sandboxID string) string {
	return prefix + sandboxID[:min(NameLength-len(prefix), len(sandboxID))]
}

// Take implements cnm.SocketStore.
func (s *Store) Take(sandboxID string) (net.PacketConn, net.Listener) {
	s.mu.Lock()
	defer s.mu.Unlock()
	name := nameOf(sandboxID)
	kept, known := s.left[name]
	if known && (kept.packets == nil || kept.streams == nil) {
		_ = s.drop(name) // systemd's log says why it kept only one
		return nil, nil
	}
	delete(s.left, name)
	if known {
		s.used[name] = kept
	}
	return kept.packets, kept.streams
}

// Hold keeps open what an engine of this process has, which is about to be closed, for another one in this
// process: with systemd and without.
func (s *Store) Hold() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for name, used := range s.used {
		var held server
		if file := duplicate(used.packets); file != nil {
			held.packets, _ = net.FilePacketConn(file) // without it Take returns nothing, and the engine opens others
			_ = file.Close()
		}
		if file := duplicate(used.streams); file != nil {
			held.streams, _ = net.FileListener(file)
			_ = file.Close()
		}
		if held != (server{}) {
			s.left[name] = held
		}
	}
	clear(s.used)
}

// duplicate returns another descriptor of a socket; nil if it is closed.
func duplicate(socket any) *os.File {
	if s, ok := socket.(interface{ File() (*os.File, error) }); ok {
		if file, err := s.File(); err == nil {
			return file
		}
	}
	return nil
}

// Keep implements cnm.SocketStore. If the store is full, systemd logs it.
func (s *Store) Keep(sandboxID string, packets net.PacketConn, streams net.Listener) error {
	s.mu.Lock()
	s.used[nameOf(sandboxID)] = server{packets, streams}
	s.mu.Unlock()
	for _, socket := range []any{packets, streams} {
		conn, ok := socket.(syscall.Conn)
		if !ok {
			return cnm.E("keep a socket", cnm.Invalid, errors.New("it has no descriptor"))
		}
		raw, err := conn.SyscallConn()
		if err != nil {
			return cnm.E("keep a socket", cnm.Invalid, err)
		}
		controlErr := raw.Control(func(fd uintptr) {
			// Without FDPOLL=0 systemd lets go of a socket that has an error.
			err = s.notify("FDSTORE=1\nFDPOLL=0\nFDNAME="+nameOf(sandboxID), rights(fd)...)
		})
		if err := errors.Join(controlErr, err); err != nil {
			return err
		}
	}
	return nil
}

// Remove implements cnm.SocketStore.
func (s *Store) Remove(sandboxID string) error {
	s.mu.Lock()
	delete(s.used, nameOf(sandboxID))
	s.mu.Unlock()
	return s.remove(nameOf(sandboxID))
}

func (s *Store) remove(name string) error { return s.notify("FDSTOREREMOVE=1\nFDNAME=" + name) }

// RemoveRest lets go of what has not been taken: the sockets of containers that are gone.
func (s *Store) RemoveRest() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	var errs []error
	for name := range s.left {
		errs = append(errs, s.drop(name))
	}
	return errors.Join(errs...)
}

// drop closes what is left of a DNS server, here and in systemd. The caller holds the lock.
func (s *Store) drop(name string) error {
	kept := s.left[name]
	delete(s.left, name)
	if kept.packets != nil {
		_ = kept.packets.Close() // nothing is lost
	}
	if kept.streams != nil {
		_ = kept.streams.Close()
	}
	return s.remove(name)
}

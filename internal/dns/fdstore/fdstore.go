// Package fdstore keeps the sockets that containers use, mostly those of their DNS servers, open across daemon restarts in
// systemd's file descriptor store. See FDSTORE= in sd_notify(3), and FileDescriptorStoreMax= in systemd.service(5).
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

// prefix starts the names of stored DNS sockets, to tell them from the sockets that systemd socket units pass in.
const prefix = "dns-"

// NameLength is the length in bytes of a stored socket's name. systemd passes all names in one environment variable,
// and cannot start the daemon if that exceeds 128 KiB (MAX_ARG_STRLEN, execve(2)).
const NameLength = len(prefix) + 12

// Store keeps DNS server sockets in systemd's file descriptor store. It implements cnm.SocketStore.
type Store struct {
	notify Notify

	mu   sync.Mutex // guards the fields below
	left map[string]server
	// used holds the sockets that an engine in this process is using.
	used map[string]server
}

// Notify sends an sd_notify(3) message, with an optional unix(7) control message that passes descriptors. Without
// systemd it does nothing.
type Notify func(state string, control ...byte) error

// server holds the UDP socket and the TCP listener of one container's DNS server.
type server struct {
	packets net.PacketConn
	streams net.Listener
}

// New returns a Store with the DNS sockets that an earlier process stored. It takes the files that this process
// inherited from systemd, each named as systemd names it. The files that are not DNS sockets are returned in the second
// result.
func New(notify Notify, passed []*os.File) (s *Store, others []*os.File) {
	s = &Store{notify: notify, left: make(map[string]server), used: make(map[string]server)}
	for _, file := range passed {
		if !strings.HasPrefix(file.Name(), prefix) {
			others = append(others, file)
			continue
		}
		kept := s.left[file.Name()]
		if streams, err := net.FileListener(file); err == nil { // first, because any Unix socket passes for a PacketConn
			kept.streams = streams
		} else if packets, err := net.FilePacketConn(file); err == nil {
			kept.packets = packets
		}
		s.left[file.Name()] = kept
		_ = file.Close() // the sockets hold duplicates of the descriptor
	}
	return s, others
}

func nameOf(sandboxID string) string {
	return prefix + sandboxID[:min(NameLength-len(prefix), len(sandboxID))]
}

// Take implements cnm.SocketStore. It returns the UDP socket and TCP listener that were stored for the sandbox's DNS
// server, or two nils if either is missing.
func (s *Store) Take(sandboxID string) (net.PacketConn, net.Listener) {
	s.mu.Lock()
	defer s.mu.Unlock()
	name := nameOf(sandboxID)
	kept, known := s.left[name]
	if known && (kept.packets == nil || kept.streams == nil) {
		_ = s.drop(name) // systemd's log says why it stored only one of the two sockets
		return nil, nil
	}
	delete(s.left, name)
	if known {
		s.used[name] = kept
	}
	return kept.packets, kept.streams
}

// Hold duplicates the sockets of an engine that is about to be closed, so that the next engine in this process can take
// them. It works with or without systemd.
func (s *Store) Hold() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for name, used := range s.used {
		var held server
		if file := duplicate(used.packets); file != nil {
			held.packets, _ = net.FilePacketConn(file) // on failure Take returns nothing, and the engine opens new sockets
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

// duplicate returns a duplicate of a socket's descriptor, or nil if the socket is closed.
func duplicate(socket any) *os.File {
	if s, ok := socket.(interface{ File() (*os.File, error) }); ok {
		if file, err := s.File(); err == nil {
			return file
		}
	}
	return nil
}

// Keep implements cnm.SocketStore. It sends a sandbox's DNS sockets to systemd, which holds them open across restarts.
// If systemd's store is full, systemd logs that and Keep returns no error.
func (s *Store) Keep(sandboxID string, packets net.PacketConn, streams net.Listener) error {
	s.mu.Lock()
	s.used[nameOf(sandboxID)] = server{packets, streams}
	s.mu.Unlock()
	for _, socket := range []any{packets, streams} {
		conn, ok := socket.(syscall.Conn)
		if !ok {
			return cnm.E("keep a socket", cnm.Invalid, errors.New("it has no descriptor"))
		}
		if err := s.store(nameOf(sandboxID), conn); err != nil {
			return err
		}
	}
	return nil
}

func (s *Store) store(name string, conn syscall.Conn) error {
	raw, err := conn.SyscallConn()
	if err != nil {
		return cnm.E("keep a socket", cnm.Invalid, err)
	}
	controlErr := raw.Control(func(fd uintptr) {
		// Without FDPOLL=0, systemd closes a stored socket that reports an error.
		err = s.notify("FDSTORE=1\nFDPOLL=0\nFDNAME="+name, rights(fd)...)
	})
	return errors.Join(controlErr, err)
}

// listenerName returns the name under which systemd stores one of the daemon's own listeners. It has the same prefix
// as the DNS sockets, so that no daemon serves its REST API on it.
func listenerName(name string) string { return nameOf("+" + name) }

// TakeListener returns the listener that an earlier process gave to KeepListener, or nil.
func (s *Store) TakeListener(name string) net.Listener {
	s.mu.Lock()
	defer s.mu.Unlock()
	kept := s.left[listenerName(name)]
	delete(s.left, listenerName(name))
	return kept.streams
}

// KeepListener asks systemd to keep a listener open across restarts. It replaces any earlier listener with that name.
func (s *Store) KeepListener(name string, listener syscall.Conn) error {
	return errors.Join(s.remove(listenerName(name)), s.store(listenerName(name), listener))
}

// Remove implements cnm.SocketStore. It tells systemd to drop the sandbox's DNS sockets from its store.
func (s *Store) Remove(sandboxID string) error {
	s.mu.Lock()
	delete(s.used, nameOf(sandboxID))
	s.mu.Unlock()
	return s.remove(nameOf(sandboxID))
}

func (s *Store) remove(name string) error { return s.notify("FDSTOREREMOVE=1\nFDNAME=" + name) }

// RemoveRest closes the inherited sockets that Take was never called for, and removes them from systemd's store. Their
// containers no longer exist.
func (s *Store) RemoveRest() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	var errs []error
	for name := range s.left {
		errs = append(errs, s.drop(name))
	}
	return errors.Join(errs...)
}

// drop closes a DNS server's inherited sockets and removes them from systemd. The caller holds s.mu.
func (s *Store) drop(name string) error {
	kept := s.left[name]
	delete(s.left, name)
	if kept.packets != nil {
		_ = kept.packets.Close() // ignore the error: closing loses no data
	}
	if kept.streams != nil {
		_ = kept.streams.Close()
	}
	return s.remove(name)
}

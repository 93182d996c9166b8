package kernel

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/errno"
	"github.com/docker/libnetwork/internal/kernel/netns"
	"github.com/docker/libnetwork/internal/kernel/rtnl"
	"github.com/docker/libnetwork/internal/kernel/sysctl"
)

// openNamespace is an open network namespace and the sockets kept open in it. It is reference-counted, because a descriptor
// closed while in use could be reused for another namespace.
type openNamespace struct {
	name      string // the namespace's path; empty for the host
	namespace *netns.Namespace
	conn      *rtnl.Conn
	sysctls   *sysctl.Dir
	identity  identity
	// ipsec is the XFRM socket, or nil until IPsec is in use. ipsecMu guards it.
	ipsecMu sync.Mutex
	ipsec   *rtnl.Conn
	// server holds pre-opened DNS sockets that Listen has not claimed yet.
	server atomic.Pointer[server]

	users  atomic.Int64
	closed func() // called after the last release has closed the namespace
}

// identity identifies a namespace, whatever path it is mounted at. The kernel does not reuse the inode number of a
// namespace that is held open.
type identity struct{ device, inode uint64 }

func identify(path string) (identity, error) {
	var stat unix.Stat_t
	if err := unix.Stat(path, &stat); err != nil {
		return identity{}, err
	}
	return identity{stat.Dev, stat.Ino}, nil
}

func (h *host) openSpace(name, path string) (*openNamespace, error) {
	namespace, err := netns.Open(path)
	if name != "" && errors.Is(err, cnm.Invalid) { // an unmounted namespace leaves a plain file until that is removed
		h.forget(name)
		return nil, cnm.E("", cnm.NotFound, fmt.Errorf("namespace %q: is not mounted", name))
	} else if err != nil {
		return nil, err
	}
	s := &openNamespace{name: name}
	err = namespace.Do(func() error { return s.openSockets(namespace, &h.sysctls) })
	if err != nil {
		return nil, errors.Join(err, namespace.Close())
	}
	return s, nil
}

// openSockets opens the netlink socket and sysctl directory of s. It must run on a thread in the given namespace. On
// success, s owns the namespace handle and will close it.
func (s *openNamespace) openSockets(namespace *netns.Namespace, sysctls *sysctl.Root) error {
	var stat unix.Stat_t
	if err := unix.Fstat(namespace.FD(), &stat); err != nil {
		return errno.Wrap(fmt.Sprintf("namespace %q", s.name), err)
	}
	conn, err := rtnl.Dial()
	if err != nil {
		return err
	}
	conn.Restless = s.name != ""
	s.identity = identity{stat.Dev, stat.Ino}
	s.namespace, s.conn, s.sysctls = namespace, conn, sysctl.New(sysctls, namespace.Do)
	return nil
}

// acquire adds a reference. The caller must already hold one, or hold the host's mu.
func (s *openNamespace) acquire() { s.users.Add(1) }

func (s *openNamespace) release() {
	if s.users.Add(-1) == 0 {
		s.close()
		s.closed()
	}
}

// close closes the sockets and the namespace. It ignores errors, since no data can be lost.
func (s *openNamespace) close() {
	s.server.Swap(nil).close()
	_ = s.conn.Close()
	if s.ipsec != nil {
		_ = s.ipsec.Close()
	}
	_ = s.sysctls.Close()
	_ = s.namespace.Close()
}

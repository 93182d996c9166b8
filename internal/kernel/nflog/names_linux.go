package nflog

import (
	"sync"

	"golang.org/x/sys/unix"
)

// maxNames is the maximum number of names in each generation of the cache.
const maxNames = 1 << 13

// names caches the names of bridge ports by index. The kernel does not reuse an index. The cache keeps two generations, so
// that making room never discards a name that has just been added. The zero value is empty.
type names struct {
	mu            sync.Mutex
	recent, older map[uint32]string
}

func (n *names) add(index uint32, name string) {
	n.mu.Lock()
	defer n.mu.Unlock()

	if n.recent == nil || len(n.recent) >= maxNames {
		n.recent, n.older = make(map[uint32]string), n.recent
	}
	n.recent[index] = name
}

func (n *names) find(index uint32) (name string, found bool) {
	n.mu.Lock()
	defer n.mu.Unlock()

	if name, found = n.recent[index]; !found {
		name, found = n.older[index]
	}
	return name, found
}

// RememberPort looks up a bridge port now, so that Read can name it in packets that arrive after its deletion. The kernel
// logs only a port's index. RememberPort does nothing if the port does not exist.
func (r *Reader) RememberPort(name string) {
	if link, found := r.findLink(unix.SIOCGIFINDEX, name, 0); found {
		r.names.add(link.Uint32(), name)
	}
}

// name returns a link's name, or "" if the link was deleted before it was looked up.
func (r *Reader) name(index uint32) string {
	name, known := r.names.find(index)
	if known {
		return name
	}

	if link, found := r.findLink(unix.SIOCGIFNAME, "", index); found {
		name = link.Name()
	}
	r.names.add(index, name)
	return name
}

// findLink looks up a link by name or by index, depending on the ioctl request. It uses the reader's own socket, because
// the kernel searches the socket's network namespace.
func (r *Reader) findLink(request uint, name string, index uint32) (link *unix.Ifreq, found bool) {
	raw, err := r.conn.SyscallConn()
	if err != nil {
		return nil, false
	}
	if link, err = unix.NewIfreq(name); err != nil {
		return nil, false
	}

	link.SetUint32(index)
	if raw.Control(func(fd uintptr) { err = unix.IoctlIfreq(int(fd), request, link) }) != nil {
		return nil, false
	}
	return link, err == nil
}

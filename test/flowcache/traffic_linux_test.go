package flowcache

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"regexp"
	"strconv"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
)

// pair is both ends of a connection.
type pair struct {
	name           string
	client, server net.Conn
}

// dial connects by TCP, with family 0 for IPv4 and 1 for IPv6. It tries until the path is there.
func (l *lab) dial(name string, family int) pair {
	l.Helper()
	way := l.paths[name]
	p := pair{name: fmt.Sprintf("%s to %s", name, way.to[family])}
	var listener net.Listener
	fixture.OK(l, kerneltest.Do(way.server, func() (err error) { listener, err = net.Listen("tcp", ":80"); return err }))
	defer listener.Close() //nolint:errcheck // it has carried nothing
	var err error
	for range kerneltest.Poll(kerneltest.Limit) {
		err = kerneltest.Do(way.client, func() (err error) {
			p.client, err = (&net.Dialer{Timeout: 3 * time.Second, KeepAlive: -1}).Dial("tcp", way.to[family].String())
			return err
		})
		if err == nil {
			break
		}
	}
	if err != nil {
		l.Fatalf("%s: %v", p.name, err)
	}
	p.server = fixture.Must[net.Conn](l)(listener.Accept())
	fixture.OK(l, p.server.(*net.TCPConn).SetKeepAlive(false))
	l.Cleanup(p.close)
	return p
}

// dialUDP connects two UDP sockets, by a path whose TCP is known to work.
func (l *lab) dialUDP(name string, family int) pair {
	l.Helper()
	way := l.paths[name]
	p := pair{name: fmt.Sprintf("%s by UDP to %s", name, way.to[family])}
	fixture.OK(l, kerneltest.Do(way.client, func() (err error) { p.client, err = net.Dial("udp", way.to[family].String()); return err }))
	fixture.OK(l, kerneltest.Do(way.server, func() (err error) {
		p.server, err = net.DialUDP("udp", net.UDPAddrFromAddrPort(way.to[family]), p.client.LocalAddr().(*net.UDPAddr))
		return err
	}))
	l.Cleanup(p.close)
	return p
}

// hot returns a TCP connection that the cache carries.
func (l *lab) hot(name string, family int) pair {
	l.Helper()
	p := l.dial(name, family)
	l.wantCached(p)
	return p
}

func (p pair) close() { _, _ = p.client.Close(), p.server.Close() }

// pass sends random bytes from one end to the other.
func pass(from, to net.Conn, size int, limit time.Duration) error {
	sent, got := make([]byte, size), make([]byte, size)
	_, _ = rand.Read(sent)
	deadline, written := time.Now().Add(limit), make(chan error, 1)
	if err := errors.Join(from.SetWriteDeadline(deadline), to.SetReadDeadline(deadline)); err != nil {
		return err
	}
	go func() { _, err := from.Write(sent); written <- err }()
	_, err := io.ReadFull(to, got)
	if err = errors.Join(err, <-written); err == nil && !bytes.Equal(sent, got) {
		return errors.New("the data has changed on its way")
	}
	return err
}

// exchange sends a message each way, several times.
func (l *lab) exchange(p pair, times, size int) {
	l.Helper()
	for range times {
		if err := errors.Join(pass(p.client, p.server, size, kerneltest.Limit), pass(p.server, p.client, size, kerneltest.Limit)); err != nil {
			l.Fatalf("%s: %v", p.name, err)
		}
	}
}

// trips is enough round trips for the cache to notice a connection, and to tell one packet a second from all.
const trips = 200

// count returns how many packets the firewalls see of some round trips.
func (l *lab) count(p pair) int {
	l.Helper()
	before := l.seen()
	l.exchange(p, trips, 11)
	return l.seen() - before
}

// wantCached waits for the cache, which follows new links in the background.
func (l *lab) wantCached(p pair) {
	l.Helper()
	var seen int
	for range kerneltest.Poll(kerneltest.Limit) {
		if seen = l.count(p); seen < trips/4 {
			return
		}
	}
	l.Fatalf("%s: the firewalls see %d packets of %d round trips; the cache is %+v", p.name, seen, trips, l.engines[first].FlowCache())
}

func (l *lab) wantFullPath(when string, p pair) {
	l.Helper()
	for range 2 { // the first round would let the cache notice the connection
		if seen := l.count(p); seen < 2*trips {
			l.Errorf("%s, %s: the firewalls see only %d packets of %d round trips", when, p.name, seen, trips)
		}
	}
}

// silence is how long a packet that must not arrive is waited for.
const silence = 300 * time.Millisecond

// tracked returns the state and timeout of a connection on the first host, by the client's port.
func (l *lab) tracked(p pair) (state string, seconds int) {
	l.Helper()
	all := l.on(first, "conntrack -L -p tcp 2>&1")
	found := regexp.MustCompile(fmt.Sprintf(`tcp +6 (\d+) (\w+) \S+ \S+ sport=%d `, p.client.LocalAddr().(*net.TCPAddr).Port)).FindStringSubmatch(all)
	if found == nil {
		return "none", 0
	}
	return found[2], fixture.Must[int](l)(strconv.Atoi(found[1]))
}

// offload switches checksum offload, and with it TSO, for what all links of a namespace send.
func (l *lab) offload(namespace string, on bool) {
	l.Helper()
	fixture.OK(l, kerneltest.Do(namespace, func() error {
		links, err := net.Interfaces()
		for _, link := range links {
			if link.Flags&net.FlagLoopback == 0 && link.Flags&net.FlagBroadcast != 0 {
				err = errors.Join(err, ethtool(link.Name, unix.ETHTOOL_STXCSUM, on))
			}
		}
		return err
	}))
}

// ethtool switches a feature of a link in the calling thread's namespace.
func ethtool(link string, command uint32, on bool) error {
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer unix.Close(fd) //nolint:errcheck // nothing was written
	value := [2]uint32{command}
	if on {
		value[1] = 1
	}
	request := struct {
		name  [unix.IFNAMSIZ]byte
		value *[2]uint32
		_     [16]byte
	}{value: &value}
	copy(request.name[:], link)
	if _, _, errno := unix.Syscall(unix.SYS_IOCTL, uintptr(fd), unix.SIOCETHTOOL, uintptr(unsafe.Pointer(&request))); errno != 0 {
		return fmt.Errorf("ethtool command %#x on %s: %w", command, link, errno)
	}
	return nil
}

// socketOption sets an integer option if value is not zero, and returns the option.
func (l *lab) socketOption(conn net.Conn, level, option, value int) (got int) {
	l.Helper()
	raw, err := conn.(*net.TCPConn).SyscallConn()
	fixture.OK(l, err)
	fixture.OK(l, raw.Control(func(fd uintptr) {
		if value != 0 {
			fixture.OK(l, unix.SetsockoptInt(int(fd), level, option, value))
		}
		got = fixture.Must[int](l)(unix.GetsockoptInt(int(fd), level, option))
	}))
	return got
}

package docker

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/stats"
)

// Loads that a path is measured with.
const (
	loadTCP    = "tcp"
	loadIPv6   = "tcp6"
	loadUDP    = "udp"
	loadStream = "stream"
	// loadConnect is a TCP connection with one round trip.
	loadConnect = "connect"
	loadHTTP    = "http"
	// loadConnections is HTTP with a connection for each request.
	loadConnections = "connections"
)

// route is a way from one namespace to port 80 of another. It has an address and port for each family that it carries.
type route struct {
	client, server string
	to             []netip.AddrPort
}

// probe is a connection of which this process holds both ends, so that no other CPU has to wake up.
type probe struct {
	client, server int
	// peer is where the server's datagrams go; nil for TCP.
	peer unix.Sockaddr
	// New connections are made from namespace to target, and are accepted by the listener.
	namespace string
	target    unix.Sockaddr
	listener  int
	// costs has the result of each round: nanoseconds for a round trip, or CPU nanoseconds for a KiB.
	costs []float64
}

// listeners are the servers' TCP and UDP sockets, by namespace.
type listeners map[string][2]int

func (l listeners) at(b *testing.B, namespace string) [2]int {
	if _, there := l[namespace]; !there {
		ok(b, kerneltest.Do(namespace, func() error {
			var both [2]int
			for i, kind := range []int{unix.SOCK_STREAM, unix.SOCK_DGRAM} {
				both[i] = patientSocket(b, unix.AF_INET6, kind)
				_ = unix.SetsockoptInt(both[i], unix.SOL_SOCKET, unix.SO_REUSEADDR, 1) // nginx's connections may linger; Bind reports a failure
				if err := unix.Bind(both[i], &unix.SockaddrInet6{Port: 80}); err != nil {
					return err
				}
			}
			l[namespace] = both
			return unix.Listen(both[0], 16)
		}))
	}
	return l[namespace]
}

// patientSocket returns a blocking socket of the current namespace that gives up after a while.
func patientSocket(b *testing.B, family, kind int) int {
	fd, err := unix.Socket(family, kind|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		b.Error(err)
	}
	b.Cleanup(func() { _ = unix.Close(fd) })
	tune(fd)
	return fd
}

// tune sets the socket options that all measured sockets use. It ignores errors, because a UDP socket refuses the TCP
// options.
func tune(fd int) {
	limit := unix.NsecToTimeval(int64(2 * time.Second))
	_ = unix.SetsockoptTimeval(fd, unix.SOL_SOCKET, unix.SO_RCVTIMEO, &limit)
	_ = unix.SetsockoptTimeval(fd, unix.SOL_SOCKET, unix.SO_SNDTIMEO, &limit)
	_ = unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_NODELAY, 1)
	_ = unix.SetsockoptString(fd, unix.IPPROTO_TCP, unix.TCP_CONGESTION, "cubic")
}

// open connects a route for a load, as soon as it works. It returns nil if the route lacks the family.
func (l listeners) open(b *testing.B, r route, load string) *probe {
	i := slices.IndexFunc(r.to, func(to netip.AddrPort) bool { return to.Addr().Is6() == (load == loadIPv6) })
	if i < 0 {
		return nil
	}
	var err error
	for range kerneltest.Poll(time.Minute) {
		var p *probe
		if p, err = dialProbe(b, r.client, r.to[i], l.at(b, r.server), load == loadUDP); err == nil {
			return p
		}
	}
	b.Fatalf("%s to %s: %v", load, r.to[i], err)
	return nil
}

func dialProbe(b *testing.B, namespace string, to netip.AddrPort, servers [2]int, udp bool) (*probe, error) {
	p, family, kind := &probe{}, unix.AF_INET6, unix.SOCK_STREAM
	var address unix.Sockaddr = &unix.SockaddrInet6{Addr: to.Addr().As16(), Port: int(to.Port())}
	if to.Addr().Is4() {
		family, address = unix.AF_INET, &unix.SockaddrInet4{Addr: to.Addr().As4(), Port: int(to.Port())}
	}
	p.namespace, p.target, p.listener = namespace, address, servers[0]
	if udp {
		kind = unix.SOCK_DGRAM
	}
	err := kerneltest.Do(namespace, func() error {
		p.client = patientSocket(b, family, kind)
		return unix.Connect(p.client, address)
	})
	if err == nil && udp {
		p.server = servers[1]
		if _, err = unix.Write(p.client, []byte{0}); err == nil {
			_, p.peer, err = unix.Recvfrom(p.server, make([]byte, 1), 0)
		}
	} else if err == nil {
		if p.server, _, err = unix.Accept4(servers[0], unix.SOCK_CLOEXEC); err == nil {
			b.Cleanup(func() { _ = unix.Close(p.server) })
		}
	}
	return p, err
}

func receiveByte(fd int, one []byte) error {
	for {
		if _, err := unix.Read(fd, one); !errors.Is(err, unix.EINTR) {
			return err
		}
	}
}

// pinThread keeps the goroutine on the first CPU that it may use.
func pinThread() (unpin func(), _ error) {
	runtime.LockOSThread()
	var all, one unix.CPUSet
	if err := unix.SchedGetaffinity(0, &all); err != nil {
		return nil, err
	}
	for cpu := 0; one.Count() == 0; cpu++ {
		if all.IsSet(cpu) {
			one.Set(cpu)
		}
	}
	return func() {
		_ = unix.SchedSetaffinity(0, &all) // it had these before
		runtime.UnlockOSThread()
	}, unix.SchedSetaffinity(0, &one)
}

func roundTrip(client, server int, peer unix.Sockaddr, one []byte) error {
	return errors.Join(unix.Sendto(client, one, 0, nil), receiveByte(server, one), unix.Sendto(server, one, 0, peer), receiveByte(client, one))
}

// trips notes the median time of a byte there and back. Nothing waits in a trip, so that is its CPU time, and the median leaves out
// those that were preempted.
func (p *probe) trips(count int) error {
	one, took := make([]byte, 1), make([]float64, count)
	for i := range took {
		start := time.Now()
		if err := roundTrip(p.client, p.server, p.peer, one); err != nil {
			return err
		}
		took[i] = float64(time.Since(start))
	}
	p.costs = append(p.costs, stats.Median(took))
	return nil
}

// connections records the median time to open an IPv4 connection, make a one-byte round trip, and close it.
func (p *probe) connections(count int) error {
	took := make([]float64, count)
	err := kerneltest.Do(p.namespace, func() error {
		unpin, err := pinThread()
		if err != nil {
			return err
		}
		defer unpin()
		for i := range took {
			start := time.Now()
			if err := p.connectOnce(); err != nil {
				return err
			}
			took[i] = float64(time.Since(start))
		}
		return nil
	})
	p.costs = append(p.costs, stats.Median(took))
	return err
}

func (p *probe) connectOnce() error {
	client, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer unix.Close(client) //nolint:errcheck // all was read
	tune(client)
	if err := unix.Connect(client, p.target); err != nil && !errors.Is(err, unix.EINTR) { // the handshake goes on after a signal
		return err
	}
	server, _, err := unix.Accept4(p.listener, unix.SOCK_CLOEXEC)
	for errors.Is(err, unix.EINTR) {
		server, _, err = unix.Accept4(p.listener, unix.SOCK_CLOEXEC)
	}
	if err != nil {
		return err
	}
	one := make([]byte, 1)
	return errors.Join(roundTrip(client, server, nil, one), unix.Close(server), receiveByte(client, one))
}

// stream notes the CPU time of a stream, by a clock in nanoseconds.
func (p *probe) stream(clock func() int64) error {
	size := *pathStream << 20
	block, end, start := make([]byte, 128<<10), time.Now().Add(time.Minute), clock()
	for sent, received := 0, 0; received < size; {
		wrote := 0
		if sent < size {
			wrote, _ = unix.SendmsgN(p.client, block[:min(len(block), size-sent)], nil, nil, unix.MSG_DONTWAIT)
			sent += max(wrote, 0)
		}
		wait := unix.MSG_DONTWAIT
		if wrote <= 0 {
			wait = 0
		}
		n, _, err := unix.Recvfrom(p.server, block, wait)
		// A retransmission may take longer than the socket waits, and costs no CPU time.
		if err != nil && !errors.Is(err, unix.EINTR) && (!errors.Is(err, unix.EAGAIN) || time.Now().After(end)) {
			return fmt.Errorf("after %d bytes: %w", received, err)
		}
		received += max(n, 0)
	}
	p.costs = append(p.costs, float64(clock()-start)/float64(size>>10))
	return nil
}

func cpuTime(clocks []int32) (sum int64) {
	for _, clock := range clocks {
		var t unix.Timespec
		_ = unix.ClockGettime(clock, &t)
		sum += t.Nano()
	}
	return sum
}

// machineTime returns the CPU time of all tasks, the kernel's WireGuard workers included (Documentation/scheduler/sched-stats.rst).
func machineTime(b *testing.B) (sum int64) {
	text, err := os.ReadFile("/proc/schedstat")
	ok(b, err)
	for line := range strings.Lines(string(text)) {
		fields := strings.Fields(line)
		if strings.HasPrefix(line, "cpu") {
			running, err := strconv.ParseInt(fields[7], 10, 64)
			ok(b, err)
			sum += running
		}
	}
	return sum
}

// processClock returns the ID of a process's CPU-time clock, like clock_getcpuclockid(3).
func processClock(pid int) int32 { return int32(^pid<<3 | 2) }

// cpuClocks returns the CPU-time clocks of this process and of all dnet-wireguard processes.
func cpuClocks() []int32 {
	clocks := []int32{unix.CLOCK_PROCESS_CPUTIME_ID}
	names, _ := filepath.Glob("/proc/[0-9]*/comm")
	for _, name := range names {
		if text, _ := os.ReadFile(name); strings.TrimSpace(string(text)) == "dnet-wireguard" {
			pid, _ := strconv.Atoi(filepath.Base(filepath.Dir(name)))
			clocks = append(clocks, processClock(pid))
		}
	}
	return clocks
}

// against returns the median, over the rounds, of a probe's cost divided by another's; zero if one is missing.
func (p *probe) against(base *probe) float64 {
	if p == nil || base == nil {
		return 0
	}
	ratios := make([]float64, len(p.costs))
	for i := range ratios {
		ratios[i] = p.costs[i] / base.costs[i]
	}
	return stats.Median(ratios)
}

// globalAddresses returns those of a link, with a port.
func globalAddresses(b *testing.B, namespace, link string, port uint16) (out []netip.AddrPort) {
	ok(b, kerneltest.Do(namespace, func() error {
		found, err := net.InterfaceByName(link)
		if err != nil {
			return err
		}
		addresses, err := found.Addrs()
		for _, a := range addresses {
			if address := netip.MustParsePrefix(a.String()).Addr(); address.IsGlobalUnicast() {
				out = append(out, netip.AddrPortFrom(address, port))
			}
		}
		return err
	}))
	return out
}

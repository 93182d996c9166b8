// Package portallocator tracks allocated ports, so that different parts of one program do not pick the same port. It
// exists for compatibility with the legacy libnetwork API. A controller does not use it: it binds each host port in the
// kernel, and so detects conflicts with any process.
package portallocator

import (
	"errors"
	"fmt"
	"net"
	"os"
	"sync"
)

// The default allocation range, used if the host's ephemeral port range is unknown: IANA's dynamic ports (RFC 6335
// section 6).
const (
	// DefaultPortRangeStart is the first port of the default range. IANA's dynamic range starts at 49152, but this
	// package has always excluded that port.
	DefaultPortRangeStart = 49153
	// DefaultPortRangeEnd is the last port of the default range.
	DefaultPortRangeEnd = 65535
)

const lastPort = 65535

var (
	// ErrAllPortsAllocated is the error if no port of a range is free.
	ErrAllPortsAllocated = errors.New("all ports are allocated: release one, or ask for another range")
	// ErrUnknownProtocol is the error for a protocol other than "tcp", "udp" and "sctp".
	ErrUnknownProtocol = errors.New("unknown protocol: choose tcp, udp or sctp")
)

// ErrPortAlreadyAllocated is returned when the requested port is already allocated.
type ErrPortAlreadyAllocated struct {
	ip   string
	port int
}

// IP returns the address on which the port was requested.
func (e ErrPortAlreadyAllocated) IP() string { return e.ip }

// Port returns the port.
func (e ErrPortAlreadyAllocated) Port() int { return e.port }

// IPPort returns the address and port, as in "127.0.0.1:80".
func (e ErrPortAlreadyAllocated) IPPort() string {
	return net.JoinHostPort(e.ip, fmt.Sprint(e.port))
}

// Error implements error.
func (e ErrPortAlreadyAllocated) Error() string {
	return fmt.Sprintf("%s: port is already allocated; choose another one", e.IPPort())
}

// PortAllocator tracks allocated ports by address and protocol. Different addresses are independent, even if one is
// 0.0.0.0. It is safe for concurrent use. Get returns the process-wide instance.
type PortAllocator struct {
	// Begin and End are the first and last port of the range used for automatic allocation.
	Begin, End int

	mu   sync.Mutex // guards used and next
	used map[space]map[int]bool
	next map[choice]int
}

type space struct{ ip, protocol string }

// choice is a range of ports at one address.
type choice struct {
	space
	first, last int
}

var shared = sync.OnceValue(func() *PortAllocator { return newAllocator(os.ReadFile) })

// Get returns the process-wide allocator. Its range is the kernel's ephemeral port range, which is
// net.ipv4.ip_local_port_range on Linux.
func Get() *PortAllocator { return shared() }

func newAllocator(read func(string) ([]byte, error)) *PortAllocator {
	p := &PortAllocator{Begin: DefaultPortRangeStart, End: DefaultPortRangeEnd}
	if content, err := read("/proc/sys/net/ipv4/ip_local_port_range"); err == nil {
		var begin, end int
		if _, err := fmt.Sscan(string(content), &begin, &end); err == nil && 0 < begin && begin <= end && end <= lastPort {
			p.Begin, p.End = begin, end
		}
	}
	return p
}

// RequestPort allocates the given port. If port is 0, it allocates any free port from the allocator's range. See
// RequestPortInRange.
func (p *PortAllocator) RequestPort(ip net.IP, proto string, port int) (int, error) {
	return p.RequestPortInRange(ip, proto, port, port)
}

// RequestPortInRange allocates and returns a port between portStart and portEnd, or from the allocator's range if both
// are 0. A nil ip means 0.0.0.0. If nothing is free, it returns ErrPortAlreadyAllocated for a single port and
// ErrAllPortsAllocated for a range. Released ports are reused last, so that clients of a port's previous user do not
// reach an unrelated program.
func (p *PortAllocator) RequestPortInRange(ip net.IP, proto string, portStart, portEnd int) (int, error) {
	at, err := spaceOf(ip, proto)
	if err != nil {
		return 0, err
	}
	if portStart == 0 && portEnd == 0 {
		portStart, portEnd = p.Begin, p.End
	}
	if portStart < 1 || portEnd < portStart || portEnd > lastPort {
		return 0, fmt.Errorf("ports %d to %d: are no range; choose from 1 to %d", portStart, portEnd, lastPort)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if portStart == portEnd {
		if p.used[at][portStart] {
			return 0, ErrPortAlreadyAllocated{at.ip, portStart}
		}
		p.take(at, portStart)
		return portStart, nil
	}
	from, count := choice{at, portStart, portEnd}, portEnd-portStart+1
	for i := range count {
		port := portStart + (p.next[from]+i)%count
		if !p.used[at][port] {
			p.take(at, port)
			if p.next == nil {
				p.next = make(map[choice]int)
			}
			p.next[from] = (port - portStart + 1) % count
			return port, nil
		}
	}
	return 0, ErrAllPortsAllocated
}

// take marks a port as allocated. The caller holds mu.
func (p *PortAllocator) take(at space, port int) {
	if p.used == nil {
		p.used = make(map[space]map[int]bool)
	}
	if p.used[at] == nil {
		p.used[at] = make(map[int]bool)
	}
	p.used[at][port] = true
}

// ReleasePort makes a port free again; it is no error if it was not allocated.
func (p *PortAllocator) ReleasePort(ip net.IP, proto string, port int) error {
	at, err := spaceOf(ip, proto)
	if err != nil {
		return err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.used[at], port)
	return nil
}

// ReleaseAll makes all ports free. The error is always nil.
func (p *PortAllocator) ReleaseAll() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.used, p.next = nil, nil
	return nil
}

func spaceOf(ip net.IP, proto string) (space, error) {
	switch proto {
	case "tcp", "udp", "sctp":
	default:
		return space{}, ErrUnknownProtocol
	}
	if ip == nil {
		ip = net.IPv4zero
	}
	return space{ip.String(), proto}, nil
}

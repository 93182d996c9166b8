// Package portmap reserves host ports for containers, and proxies the traffic that the firewall cannot DNAT.
//
// A port is reserved by binding a socket that answers nothing, so that no other program on the host can take the port.
// A large port range gets no sockets, and is only checked for conflicts with existing sockets. Reservations are not
// stored: after a restart, callers reserve the same ports again.
package portmap

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/process"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/portmap/proxy"
)

// Sockets binds host ports. kernel.Ports implements it.
type Sockets interface {
	// Do runs fn in the host's network namespace, so that calls to Bind and InUse in fn need not switch namespaces.
	Do(fn func() error) error
	// Bind returns a socket bound to the port, which accepts no traffic yet. The admit parameter must be true if the
	// socket will be passed to Admit. Bind returns Exists if the port is in use, Invalid if the address is not the
	// host's, and Unsupported if the kernel lacks the protocol.
	Bind(ctx context.Context, protocol netstate.Protocol, address netip.AddrPort, admit bool) (*os.File, error)
	// Admit makes a socket from Bind start accepting connections or datagrams. Bind's admit argument must have been
	// true.
	Admit(protocol netstate.Protocol, socket *os.File) error
	// InUse returns the sockets bound to one of the ports: listeners, or all sockets of a connectionless protocol. For
	// a single port it also names their processes.
	InUse(ctx context.Context, protocol netstate.Protocol, ports netstate.PortRange) ([]netstate.PortUse, error)
	// Ephemeral returns the host's range of ephemeral ports, and the reserved ports to exclude from it.
	Ephemeral(ctx context.Context) (first, last uint16, reserved []netstate.PortRange, err error)
	// Dial connects from the host to an address.
	Dial(ctx context.Context, network, address string) (net.Conn, error)
	// DialChecked connects from the host to an address, bypassing the firewall's policy check. The proxy uses it for a
	// client that has already passed that check.
	DialChecked(ctx context.Context, network, address string) (net.Conn, error)
}

// Holder is the endpoint or container that ports are reserved for.
type Holder struct {
	// ID identifies the endpoint or container. Two Reservations with the same ID may contain the same port, so that a
	// new Reservation can replace an old one without releasing the port in between.
	ID string
	// Name describes the endpoint or container in errors, such as `endpoint "web"`.
	Name string
}

// Mapper reserves the ports of one host. It is safe for concurrent use.
type Mapper struct {
	sockets Sockets
	log     *slog.Logger
	// budget limits the total number of TCP connections and UDP flows across all userland proxies.
	budget  *proxy.Budget
	standby *Standby

	mu     sync.Mutex // guards the fields below
	claims table
	// next is where the search for a free port continues.
	next uint16
	// closed records when the socket on each port was last closed.
	closed map[slot]time.Time
	// pruned is the time at which old entries were last deleted from the "closed" map.
	pruned time.Time
}

// New returns an empty Mapper. Its proxies may use half of the process's current descriptor limit.
func New(sockets Sockets, log *slog.Logger) *Mapper {
	return &Mapper{sockets: sockets, log: log, budget: proxy.NewBudget(process.Descriptors()), claims: newTable(), closed: make(map[slot]time.Time)}
}

// Proxies returns the combined statistics of all proxies.
func (m *Mapper) Proxies() proxy.BudgetStatistics { return m.budget.Statistics() }

// Reservation holds host ports until Release. It is not safe for concurrent use.
type Reservation struct {
	// Check, if set before Serve, decides which clients the proxies serve.
	Check ClientCheck
	// Balancer, if set before Serve, returns the function that chooses a target for each client of a host port. It is used
	// for bindings that have no container address.
	Balancer func(hostPort uint16) proxy.Balancer

	mapper   *Mapper
	holder   Holder
	bindings []cnm.PortBinding
	assumed  bool
	held     []held
	proxies  map[proxyKey]*proxy.Proxy
	quota    *proxy.Quota // shared by the reservation's proxies
}

// held is a range of host ports that a Reservation has claimed, and the container address and first port that it maps
// to.
type held struct {
	claim  *claim
	target netip.AddrPort
}

// Bindings returns the reserved bindings, in the order of the request: HostPort is set,
// and HostPortEnd is zero.
func (r *Reservation) Bindings() []cnm.PortBinding { return r.bindings }

// Reserve reserves host ports for the bindings. The bindings come in groups, and all bindings of one group get the same
// host ports. A binding without a host address needs no port. Reserve returns Exists, naming the container or process,
// if a port is in use, and Exhausted if the requested range has no free port.
func (m *Mapper) Reserve(ctx context.Context, holder Holder, groups [][]cnm.PortBinding) (*Reservation, error) {
	return m.reserve(ctx, &Reservation{mapper: m, holder: holder}, groups)
}

// Assume records host ports that were reserved earlier, without binding sockets. It keeps this Mapper from giving them
// to other containers. The arguments are the same as for [Mapper.Reserve].
func (m *Mapper) Assume(ctx context.Context, holder Holder, groups [][]cnm.PortBinding) (*Reservation, error) {
	return m.reserve(ctx, &Reservation{mapper: m, holder: holder, assumed: true}, groups)
}

func (m *Mapper) reserve(ctx context.Context, r *Reservation, groups [][]cnm.PortBinding) (*Reservation, error) {
	if r.assumed {
		if err := m.reserveAll(ctx, r, groups); err != nil {
			r.Release()
			return nil, err
		}
		return r, nil
	}
	if err := m.sockets.Do(func() error { return m.reserveAll(ctx, r, groups) }); err != nil {
		r.Release()
		return nil, m.named(ctx, err)
	}
	return r, nil
}

// reserveAll reserves the explicitly requested ports first, so that none of them goes to a binding that accepts any
// port.
func (m *Mapper) reserveAll(ctx context.Context, r *Reservation, groups [][]cnm.PortBinding) error {
	reserved := make([][]cnm.PortBinding, len(groups))
	for _, chosen := range []bool{true, false} {
		for i, group := range groups {
			if slices.ContainsFunc(group, func(b cnm.PortBinding) bool { return b.HostPort != 0 }) != chosen {
				continue
			}
			var err error
			if reserved[i], err = m.reserveGroup(ctx, r, group); err != nil {
				return err
			}
		}
	}
	r.bindings = slices.Concat(reserved...)
	return nil
}

// takenError means that another program is using a port.
type takenError struct {
	protocol netstate.Protocol
	address  netip.AddrPort
}

// Error returns a message that names the port.
func (e *takenError) Error() string {
	return fmt.Sprintf("port %d is already allocated, in use by another process", e.address.Port())
}

// named adds the name of the process that holds the port to a takenError. That requires scanning all processes.
func (m *Mapper) named(ctx context.Context, err error) error {
	var taken *takenError
	if !errors.As(err, &taken) {
		return err
	}
	port := taken.address.Port()
	// Look up the process that holds the port. If the lookup fails, the original error is returned without the process's
	// name.
	used, _ := m.sockets.InUse(ctx, taken.protocol, netstate.PortRange{First: port, Last: port})
	for _, u := range used {
		if overlap(taken.address.Addr(), u.Address.Addr()) {
			return cnm.E(fmt.Sprintf("reserve %s port %s", taken.protocol, taken.address), cnm.Exists,
				fmt.Errorf("port is already allocated, in use by %s", u.Holder))
		}
	}
	return err
}

// reserveGroup reserves host ports for a group of bindings that must share the same host ports. It returns the bindings
// with the reserved ports filled in.
func (m *Mapper) reserveGroup(ctx context.Context, r *Reservation, group []cnm.PortBinding) (reserved []cnm.PortBinding, err error) {
	candidates, err := m.candidates(ctx, group)
	if err != nil {
		return nil, err
	}
	var busy error
	for {
		port, more := candidates.next()
		if !more {
			return nil, candidates.exhausted(group[0], busy)
		}
		taken, err := m.claimGroup(ctx, r, group, port)
		switch {
		case err == nil:
			m.advancePast(candidates, port)
			r.held = append(r.held, taken...)
			for _, b := range group {
				if b.HostIP.IsValid() {
					b.HostPort, b.HostPortEnd = port, 0
				}
				reserved = append(reserved, b)
			}
			return reserved, nil
		case !errors.Is(err, cnm.Exists):
			return nil, err
		}
		if busy == nil {
			busy = err
		}
	}
}

// claimGroup reserves the given host port on the host address of each binding in the group. For a binding with several
// ports, it reserves the range that starts at that port. For a binding with cnm.PortBinding.Held set, it only records
// the port and binds no socket.
func (m *Mapper) claimGroup(ctx context.Context, r *Reservation, group []cnm.PortBinding, port uint16) (taken []held, err error) {
	defer func() {
		if err != nil {
			m.release(taken)
		}
	}()
	for _, b := range group {
		if !b.HostIP.IsValid() {
			continue
		}
		if int(port)+b.Count()-1 > 65535 {
			return taken, cnm.E("", cnm.Invalid, fmt.Errorf("%d ports from %d on: the highest port is 65535", b.Count(), port))
		}
		wanted := claim{
			holder: r.holder, protocol: netstate.Protocol(b.Protocol), address: b.HostIP, proxied: b.Proxy,
			ports: netstate.PortRange{First: port, Last: port + uint16(b.Count()-1)},
		}
		c, err := m.claim(ctx, wanted, r.assumed || b.Held)
		if err != nil {
			return taken, err
		}
		target := netip.AddrPortFrom(b.IP, b.Port)
		taken = append(taken, held{c, target})
		// A container may reserve the same port twice, which is how a port passes to a new Reservation. But one
		// Reservation must not map a port to two different targets.
		if slices.ContainsFunc(r.held, func(h held) bool { return h.claim == c && h.target != target }) {
			return taken, wanted.allocated("another port of " + r.holder.Name)
		}
	}
	return taken, nil
}

// claim reserves a port range on one host address. It records the range in the mapper's table, and then binds sockets
// to the ports. If the "assumed" parameter is true, it binds no sockets.
func (m *Mapper) claim(ctx context.Context, wanted claim, assumed bool) (*claim, error) {
	m.mu.Lock()
	taken, shared, err := m.claims.take(wanted)
	m.mu.Unlock()
	if err != nil || shared || assumed {
		return taken, err
	}
	if err := m.bind(ctx, taken); err != nil {
		m.release([]held{{claim: taken}})
		return nil, err
	}
	return taken, nil
}

// widest is the longest port range that is reserved by binding a socket to each port. Longer ranges would cost too
// much, since each socket takes a descriptor and about 1 KiB of kernel memory.
const widest = 256

// bind binds a socket to each host port in the claim. If the kernel lacks the claim's protocol, bind binds nothing,
// because other programs then cannot take the ports either.
func (m *Mapper) bind(ctx context.Context, c *claim) error {
	if c.wide() {
		return m.checkFree(ctx, c)
	}
	for port := int(c.ports.First); port <= int(c.ports.Last); port++ {
		address := netip.AddrPortFrom(c.address, uint16(port))
		if socket := m.standby.socket(proxyKey{c.holder.ID, c.protocol, address}); socket != nil {
			c.sockets = append(c.sockets, socket)
			continue
		}
		socket, err := m.bindOne(ctx, c, address)
		// Unsupported means that the kernel lacks the protocol or address family. Ignore that error if the port has no
		// proxy, since nothing would use the socket. Also ignore it for a proxy on the IPv6 wildcard address, which no
		// client can reach on a host without IPv6.
		if errors.Is(err, cnm.Unsupported) && (!c.proxied || c.address == netip.IPv6Unspecified()) {
			return nil
		}
		if errors.Is(err, cnm.Exists) {
			return c.taken(address)
		}
		if err != nil {
			return err
		}
		c.sockets = append(c.sockets, socket)
	}
	return nil
}

func (c *claim) taken(address netip.AddrPort) error {
	return cnm.E("reserve "+c.subject(), cnm.Exists, &takenError{c.protocol, address})
}

// checkFree returns an error if any host socket is bound within the claim's range.
func (m *Mapper) checkFree(ctx context.Context, c *claim) error {
	used, err := m.sockets.InUse(ctx, c.protocol, c.ports)
	if err != nil {
		return err
	}
	for _, u := range used {
		if overlap(c.address, u.Address.Addr()) {
			return c.taken(netip.AddrPortFrom(c.address, u.Address.Port()))
		}
	}
	return nil
}

// Release stops the proxies and releases the ports, except those that another Reservation for the same container also
// has. Further calls do nothing.
func (r *Reservation) Release() {
	for key, p := range r.proxies {
		if r.mapper.standby.park(key, p) {
			continue
		}
		if err := p.Close(); err != nil {
			r.mapper.log.Warn("end userland proxy", "holder", r.holder.Name, "error", err)
		}
	}
	r.mapper.release(r.held)
	r.proxies, r.held = nil, nil
}

func (m *Mapper) release(all []held) {
	var sockets []*os.File
	m.mu.Lock()
	for _, h := range all {
		if last := m.claims.drop(h.claim); len(last) > 0 {
			sockets = append(sockets, last...)
			m.noteClosed(h.claim)
		}
	}
	m.mu.Unlock()
	for _, socket := range sockets {
		if err := socket.Close(); err != nil {
			m.log.Warn("release port", "socket", socket.Name(), "error", err)
		}
	}
}

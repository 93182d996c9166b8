package portmap

import (
	"cmp"
	"net/netip"
	"os"
	"sync"

	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/portmap/proxy"
)

// Standby keeps userland proxies and their connections alive while a process replaces one Mapper with another. The zero Standby is
// ready for use. A nil one keeps nothing.
type Standby struct {
	mu sync.Mutex // guards the fields below
	// budget is the proxies' connection limit. The old and the new Mapper must share it, because a proxy keeps its
	// budget when the new Mapper takes it over.
	budget *proxy.Budget
	// parked holds the running proxies that an old Mapper has released and a new one has not taken over yet. It is nil
	// except during Hold.
	parked map[proxyKey]*proxy.Proxy
}

// proxyKey identifies the proxy of one host port.
type proxyKey struct {
	holderID string
	protocol netstate.Protocol
	address  netip.AddrPort
}

// UseStandby lets the mapper exchange running proxies with other mappers through s. The mapper takes over the proxies
// that an earlier mapper left in s. While [Standby.Hold] is in effect, it also leaves its own proxies in s instead of
// closing them. Call UseStandby before reserving any port.
func (m *Mapper) UseStandby(s *Standby) {
	if s == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.budget = cmp.Or(s.budget, m.budget)
	m.standby, m.budget = s, s.budget
}

// Hold keeps a host port's proxy running when a Mapper releases the port. This lasts until the returned function is
// called. That function closes the proxies that no other Mapper has taken over by then.
func (s *Standby) Hold() (release func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.parked = make(map[proxyKey]*proxy.Proxy)
	return func() {
		s.mu.Lock()
		left := s.parked
		s.parked = nil
		s.mu.Unlock()
		for _, p := range left {
			_ = p.Close() // always nil
		}
	}
}

// Parked reports whether the socket at an address is the holder's own proxy, which an earlier Mapper left for this one.
func (m *Mapper) Parked(holder Holder, protocol netstate.Protocol, address netip.AddrPort) bool {
	s := m.standby
	if s == nil {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.parked[proxyKey{holder.ID, protocol, address}] != nil
}

// park stores a running proxy for the next Mapper to take over, and reports whether it did. It does so only during
// Hold.
func (s *Standby) park(key proxyKey, p *proxy.Proxy) bool {
	if s == nil {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.parked == nil || s.parked[key] != nil {
		return false
	}
	s.parked[key] = p
	return true
}

// socket returns a duplicate of the listening socket of a proxy that is waiting to be taken over, or nil if there is
// none.
func (s *Standby) socket(key proxyKey) *os.File {
	if s == nil {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if p := s.parked[key]; p != nil {
		socket, _ := p.Socket() // if this fails, the caller binds a new socket, and reports that the port is in use
		return socket
	}
	return nil
}

// take removes and returns the proxy that an earlier Mapper left running for key, or nil if there is none.
func (s *Standby) take(key proxyKey) *proxy.Proxy {
	if s == nil {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	p := s.parked[key]
	delete(s.parked, key)
	return p
}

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
	// budget is shared by all mappers, because it covers the proxies that they inherit.
	budget *proxy.Budget
	// parked is nil except during Hold.
	parked map[proxyKey]*proxy.Proxy
}

// proxyKey identifies the proxy of one host port.
type proxyKey struct {
	holderID string
	protocol netstate.Protocol
	address  netip.AddrPort
}

// UseStandby makes the mapper leave its proxies to s during Hold, and take over those that an earlier mapper has left. Call it before
// the first reservation.
func (m *Mapper) UseStandby(s *Standby) {
	if s == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.budget = cmp.Or(s.budget, m.budget)
	m.standby, m.budget = s, s.budget
}

// Hold keeps the proxies of released reservations running. Release closes those that no mapper has taken over by then.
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

// park reports whether the standby has taken the proxy.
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

// socket returns a new descriptor of a parked proxy's socket; nil if there is none.
func (s *Standby) socket(key proxyKey) *os.File {
	if s == nil {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if p := s.parked[key]; p != nil {
		socket, _ := p.Socket() // on failure, binding reports that the port is in use
		return socket
	}
	return nil
}

// take removes a parked proxy and returns it; nil if there is none.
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

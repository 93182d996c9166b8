package rig

import (
	"fmt"
	"net/netip"
	"time"

	"github.com/docker/libnetwork/internal/kernel"
	"github.com/docker/libnetwork/internal/netstate"
)

// probeSocket implements kernel.ProbeSocket. Its machine's mu guards answered and synced.
type probeSocket struct {
	machine          *machine
	link             string
	answered, synced inbox[netstate.MAC]
}

func (m *machine) openProbes(link string) (kernel.ProbeSocket, error) {
	if _, exists := m.state().links[link]; !exists {
		return nil, fmt.Errorf("link %q: does not exist", link)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.probes[link] = &probeSocket{machine: m, link: link}
	return m.probes[link], nil
}

// Send implements kernel.ProbeSocket. The other kernel answers without its daemon, if the tunnel works in both directions.
func (s *probeSocket) Send(to netstate.MAC, synced bool) error {
	link, exists := s.machine.state().links[s.link]
	if !exists {
		return fmt.Errorf("link %q: does not exist", s.link)
	}
	s.machine.host.Uplink.count(func(t *Traffic) { t.Probes++ })
	if target, _ := s.machine.send(link.Tunnel.ID, to); target != nil && target.state().links[s.link].MAC == to {
		roundTrip := s.machine.host.Uplink.roundTrip(&target.host.Uplink)
		target.mu.Lock()
		if theirs := target.probes[s.link]; theirs != nil && synced {
			theirs.synced.add(roundTrip/2, link.MAC)
		}
		target.mu.Unlock()
		if back, _ := target.send(link.Tunnel.ID, link.MAC); back == s.machine {
			back.mu.Lock()
			s.answered.add(roundTrip, to)
			back.mu.Unlock()
		}
	}
	return nil
}

// Receive implements kernel.ProbeSocket.
func (s *probeSocket) Receive() (answered, synced []netstate.MAC) {
	s.machine.mu.Lock()
	defer s.machine.mu.Unlock()
	return s.answered.take(), s.synced.take()
}

// recipientTime is how long a kernel remembers that it has sent a container's frame to a host.
const recipientTime = 30 * time.Second

// Recipients implements kernel.ProbeSocket. Host.Reaches counts as traffic.
func (s *probeSocket) Recipients() (out []netip.Addr, _ error) {
	s.machine.mu.Lock()
	defer s.machine.mu.Unlock()
	for vtep, sent := range s.machine.recipients {
		if time.Since(sent) < recipientTime {
			out = append(out, vtep)
		}
	}
	return out, nil
}

// Close implements kernel.ProbeSocket.
func (s *probeSocket) Close() error {
	s.machine.mu.Lock()
	defer s.machine.mu.Unlock()
	delete(s.machine.probes, s.link)
	return nil
}

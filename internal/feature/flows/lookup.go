package flows

import (
	"net/netip"
	"time"

	"github.com/docker/libnetwork/internal/feature/outbound"
)

// Recording implements outbound.Observer.
func (f *Feature) Recording() bool { return len(f.current()) > 0 }

// Records implements outbound.Observer.
func (f *Feature) Records(sandboxID string) bool {
	return selects(f.appliedTo(sandboxID), f.Core.View(), sandboxID)
}

// Observe implements outbound.Observer. An answer names the addresses of later flows, and a refusal is a flow itself.
func (f *Feature) Observe(l outbound.Lookup) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.directory == nil {
		return
	}
	r, now := f.directory.residents[l.SandboxID], time.Now()
	if r == nil || len(r.memberships) == 0 {
		return
	}
	for _, address := range l.Addresses[:min(len(l.Addresses), mostAddresses)] {
		r.names.add(l.Name, address)
	}
	// A client asks for both address families.
	if !l.Refused || f.repeats.has(connection{sender: l.SandboxID, name: l.Name, dropped: !l.Audit}, now) {
		return
	}
	s := sighting{at: attachment{resident: r, membership: r.memberships[0]}, uncounted: true}
	s.From, s.To, s.Verdict = s.at.end(netip.Addr{}), End{Names: []string{l.Name}}, Dropped
	if l.Audit {
		s.Verdict = Audited
	}
	f.count(s, now)
}

package flows

import (
	"net/netip"
	"slices"
	"time"

	"github.com/docker/libnetwork/internal/dns/resolver"
	"github.com/docker/libnetwork/internal/feature/policy/egress"
	"github.com/docker/libnetwork/internal/netstate"
)

// Gate returns the hook for a sandbox's DNS queries that enforces its egress policies and records its lookups. It
// returns nil if there is nothing to do.
func (f *Feature) Gate(sandboxID string) resolver.Gate { return f.Egress.Gate(sandboxID, f) }

// GateAt is like [Feature.Gate], but identifies the sandbox by the source address of its DNS query. It is for queries
// to the DNS server that listens on the host.
func (f *Feature) GateAt(client netip.Addr) resolver.Gate { return f.Egress.GateAt(client, f) }

// Recording reports whether any flow recording is active. It implements egress.Observer.
func (f *Feature) Recording() bool { return len(f.current()) > 0 }

// Records reports whether a flow recording covers the sandbox. It implements egress.Observer.
func (f *Feature) Records(sandboxID string) bool {
	return f.isTraced(f.appliedTo(sandboxID), f.Core.View(), sandboxID)
}

// Observe implements egress.Observer. It remembers the addresses in a DNS answer, so that later flows to those
// addresses can be shown with their DNS name.
//
// Observe also records two kinds of lookup as flows: refused lookups, and lookups of non-address records such as SRV.
// No connection follows such a lookup, so nothing else would show that the container needs the name.
func (f *Feature) Observe(l egress.Lookup) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.directory == nil {
		return
	}
	r, now := f.directory.residents[l.SandboxID], time.Now()
	if r == nil || len(r.memberships) == 0 {
		return
	}
	for _, address := range l.Addresses[:min(len(l.Addresses), maxAddresses)] {
		r.names.add(l.Name, address)
		r.names.setHost(address, slices.Contains(l.Host, address))
	}
	if !l.Refused && (l.Type == "" || !f.Records(l.SandboxID)) {
		return
	}
	// Skip repeated lookups. A and AAAA queries for a name count as the same lookup, because l.Type is empty for both.
	if f.repeats.has(connection{sender: l.SandboxID, name: l.Name + " " + l.Type, dropped: l.Refused && !l.Audit}, now) {
		return
	}
	s := sighting{at: attachment{resident: r, membership: r.memberships[0]}, uncounted: l.Type == ""}
	s.From, s.To, s.RecordType = s.at.end(netip.Addr{}), End{Names: []string{l.Name}}, l.Type
	switch {
	case !l.Refused:
		s.Verdict = Allowed
	case l.Audit:
		s.Verdict = Audited
	default:
		s.Verdict = Dropped
	}
	f.count(s, now)
}

// ObserveWrongSite records a connection that has failed the check of its server name. The flow's destination is what a policy
// would have to allow: the name that the client asked for, or else the address.
func (f *Feature) ObserveWrongSite(w egress.WrongSite) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.directory == nil {
		return
	}
	at, found := f.directory.at("", w.Client.Addr())
	if !found {
		return
	}

	s := sighting{at: at, routed: true, uncounted: true}
	s.From, s.To, s.Protocol, s.Port, s.Verdict = at.end(w.Client.Addr()), End{Address: w.Server.Addr()}, netstate.TCP, w.Server.Port(), Dropped
	if w.Name != "" {
		s.To.Names = []string{w.Name}
	}
	if w.Audit {
		s.Verdict = Audited
	}
	f.count(s, time.Now())
}

package egress

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/feature/policy/egress/servername"
	"github.com/docker/libnetwork/internal/netstate"
)

// A DNS answer opens an address, but a name allows only its own site there. This file connects the firewall's queue, the
// reader of server names (package servername) and the containers' policies.

// nameCheck is the feature's state for the check of server names.
type nameCheck struct {
	// supported caches whether the kernel can run the check. It is nil until the kernel has answered.
	supported atomic.Pointer[error]
	// owners maps the addresses of containers with grants to their *container.
	owners sync.Map
	// report receives the connections that fail the check.
	report atomic.Pointer[func(WrongSite)]

	mu sync.Mutex // guards isServing; held while the queue is opened
	// isServing is true while the firewall's queue is being read.
	isServing bool
}

// WrongSite describes a connection to an allowed address that has asked for a site that is not allowed there.
type WrongSite struct {
	SandboxID string
	servername.Connection
	// Name is the DNS name that a policy would have to allow. It is empty if only a rule for the address would allow the
	// connection, as when the client has sent no name.
	Name string
	// Audit is true if the connection went on. Otherwise it was reset.
	Audit bool
}

// OnWrongSite sets the function that receives each connection that fails the check of its server name. It must not block.
func (f *Feature) OnWrongSite(report func(WrongSite)) { f.names.report.Store(&report) }

// CanCheckServerNames returns an error of the kind Unsupported if this host cannot check server names. A destination that needs
// the check ([cnm.Destination.NeedsNameCheck]) then allows every site at its addresses. The kernel is asked only once.
func (f *Feature) CanCheckServerNames(ctx context.Context) error {
	if known := f.names.supported.Load(); known != nil {
		return *known
	}

	err := f.Firewall.CanCheckNames(ctx)
	if err == nil || errors.Is(err, cnm.Unsupported) {
		f.names.supported.Store(&err)
	}

	return err
}

// checksNames reports whether server names are checked for a policy. In doubt they are.
func (f *Feature) checksNames(e *cnm.Egress) bool {
	return e.NeedsNameCheck() && !errors.Is(f.CanCheckServerNames(context.Background()), cnm.Unsupported) // waits only for the kernel
}

// NameCheckWarning returns a warning if a policy needs the check of server names and this host cannot run it, and otherwise "".
// The warning ends with a semicolon and advice.
func (f *Feature) NameCheckWarning(ctx context.Context, p cnm.EgressPolicy) string {
	if !p.Egress.NeedsNameCheck() {
		return ""
	}

	err := f.CanCheckServerNames(ctx)
	if !errors.Is(err, cnm.Unsupported) {
		return ""
	}

	return fmt.Sprintf("policy %q: its DNS names also allow every other site at their addresses, because %v; use another kernel, or a proxy", p.Title(), err)
}

// serveQueue starts reading the firewall's queue, unless that has been done. It must precede the first checked grant.
func (f *Feature) serveQueue(ctx context.Context) error {
	f.names.mu.Lock()
	defer f.names.mu.Unlock()
	if f.names.isServing {
		return nil
	}

	checker := servername.New(sites{f})
	check := func(p netstate.QueuedPacket) netstate.QueueVerdict { return checker.Check(p, time.Now()) }
	err := f.Firewall.CheckNames(ctx, check, func(err error) {
		f.Log.Error("new connections to allowed DNS names wait, because the check of server names has failed", "error", err)
		f.names.mu.Lock()
		defer f.names.mu.Unlock()
		f.names.isServing = false
		f.Core.Queue.Add(kindGrants, "")
	})
	f.names.isServing = err == nil

	return err
}

// claimAddresses makes the container the owner of its addresses, while it has grants. The caller holds c.writing.
func (c *container) claimAddresses(addresses []netip.Addr) {
	for _, address := range c.addresses {
		if !slices.Contains(addresses, address) {
			c.f.names.owners.CompareAndDelete(address, c)
		}
	}

	c.addresses = addresses
	if len(c.grants) > 0 {
		for _, address := range addresses {
			c.f.names.owners.Store(address, c)
		}
	}
}

// sites implements servername.Policy.
type sites struct{ f *Feature }

// Owner returns the ID of the sandbox that has an address.
func (s sites) Owner(client netip.Addr) string {
	if c, is := s.f.names.owners.Load(client); is {
		return c.(*container).id
	}

	return ""
}

// Admit reports whether a container's policies allow the named site at the server's address. It reports a denial.
func (s sites) Admit(sandboxID string, conn servername.Connection, name string) bool {
	c := s.f.container(sandboxID)
	if c == nil {
		return false
	}

	r := c.rules()
	allowed := c.origins(r, name).without(func(h holder) bool {
		return r.byName(h.name, conn.Server.Addr(), uint8(netstate.TCP), conn.Server.Port()) == ""
	})
	if c.leadsTo(r, allowed, conn.Server.Addr()) {
		return true
	}
	if now := s.f.Judge(sandboxID, netstate.TCP, conn.Server); now.Allowed && !now.ChecksName { // the policies have changed since the SYN
		return true
	}

	denial := WrongSite{SandboxID: sandboxID, Connection: conn, Audit: r.Audit}
	if len(allowed) == 0 && isDestination(name) {
		denial.Name = name
	}
	if report := s.f.names.report.Load(); report != nil {
		(*report)(denial)
	}

	return false
}

// isDestination reports whether a policy can allow a name that a client has sent.
func isDestination(name string) bool {
	_, err := cnm.ParseDestination(name)

	return cnm.PlainDomain(name) && err == nil
}

// leadsTo reports whether one of some allowed names has resolved to an address. An allowed name may not be sent to the address
// of another, where a stranger could have registered it with the CDN.
//
// An address remembers only so many names, and fewer across a restart. If one may have been forgotten, any allowed name counts.
func (c *container) leadsTo(r *rules, allowed holders, address netip.Addr) bool {
	c.mu.Lock()
	g := c.grants[address]
	c.mu.Unlock()

	return slices.ContainsFunc(allowed, func(a holder) bool {
		return g.hasForgotten || slices.ContainsFunc(g.holders, func(h holder) bool { return h.name == a.name && !r.until(h).IsZero() })
	})
}

// uncheckedPorts returns the ports of a destination with a DNS name at which every site is allowed.
func uncheckedPorts(d cnm.Destination) []cnm.PolicyPorts {
	if d.Ports == (cnm.PolicyPorts{}) {
		return nil
	}

	const tcp = uint8(netstate.TCP)
	web := []cnm.PolicyPorts{{Protocol: tcp, Port: cnm.PortHTTP, PortEnd: cnm.PortHTTP}, {Protocol: tcp, Port: cnm.PortHTTPS, PortEnd: cnm.PortHTTPS}}

	return without([]cnm.PolicyPorts{d.Ports}, web)
}

// listPorts returns at most portsEach entries for the firewall. They open the allowed ports, with a check of the server name
// at those that are not among the unchecked ones.
func listPorts(allowed, unchecked []cnm.PolicyPorts) (out []netstate.GrantPort) {
	unchecked = merged(unchecked)
	var checked []cnm.PolicyPorts
	if !slices.Contains(unchecked, cnm.PolicyPorts{}) {
		checked = without(merged(allowed), unchecked)
	}

	for i, p := range slices.Concat(checked, unchecked) {
		protocol, isChecked := netstate.Protocol(p.Protocol), i < len(checked)
		for port := int(p.Port); port <= int(p.PortEnd) && len(out) < portsEach; port++ {
			if isQUIC := protocol == netstate.UDP && port == cnm.PortHTTPS; !isChecked || !isQUIC {
				out = append(out, netstate.GrantPort{Protocol: protocol, Port: uint16(port), Checked: isChecked && (protocol == 0 || protocol == netstate.TCP)})
			}
		}
	}

	return out
}

func covers(ranges []cnm.PolicyPorts, protocol netstate.Protocol, port uint16) bool {
	return slices.ContainsFunc(ranges, func(p cnm.PolicyPorts) bool { return p.Cover(uint8(protocol), port) })
}

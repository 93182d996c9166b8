package kerneltest

import (
	"context"
	"errors"
	"net/netip"
	"reflect"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/sys"
	"github.com/docker/libnetwork/internal/netstate"
)

func (s *fakeSpace) applyTable(table netstate.Table) {
	s.tables = slices.DeleteFunc(s.tables, func(t netstate.Table) bool { return t.String() == table.String() })
	s.tables = append(s.tables, table)
}

// Tables returns the [netstate.Table] values that have been applied to a namespace.
func (f *Fake) Tables(namespace string) []netstate.Table {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clone(f.spaces[namespace].tables)
}

// FlushTables deletes all [netstate.Table] values of a namespace, as a container that flushes its firewall would.
func (f *Fake) FlushTables(namespace string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.spaces[namespace].tables = nil
}

// Compare implements kernel.Host. It returns an Add change for each desired netstate.Table that its namespace lacks.
func (f *Fake) Compare(_ context.Context, wanted []netstate.Part, deep bool) (out netstate.Changes, _ error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, p := range wanted {
		for _, table := range p.Tables {
			same := func(t netstate.Table) bool {
				if found, is := t.(netstate.Ingress); is && !deep && len(found.Ports) > 0 { // like Linux, look only for the table
					_, is = table.(netstate.Ingress)
					return is
				}
				return reflect.DeepEqual(t, table)
			}
			if s := f.spaces[p.Namespace]; s != nil && !slices.ContainsFunc(s.tables, same) {
				out = append(out, netstate.Change{Verb: netstate.Add, Owner: p.Owner, Namespace: p.Namespace, Object: table})
			}
		}
	}
	return out, nil
}

func errNoWireGuard() error {
	return cnm.E("", cnm.Unsupported, errors.New("a fake host has no WireGuard"))
}

// WireGuard returns Unsupported, because a fake host has no WireGuard.
func (*Fake) WireGuard(string) (sys.WireGuard, error) { return nil, errNoWireGuard() }

// Steer returns Unsupported, because a fake host has no WireGuard.
func (*Fake) Steer(context.Context, string, func(netstate.PublicKey, netstate.Session) netstate.Course) error {
	return errNoWireGuard()
}

// Forget does nothing, because a fake host has no connections.
func (*Fake) Forget(...netip.Addr) {}

// SplitDNS does nothing, because a fake host has no systemd-resolved.
func (*Fake) SplitDNS(context.Context, string, netip.Addr, []string) error { return nil }

// WatchSplitDNS does nothing, because a fake host has no systemd-resolved.
func (*Fake) WatchSplitDNS(func()) (stop func(), err error) { return func() {}, nil }

package kerneltest

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel"
	"github.com/docker/libnetwork/internal/kernel/sys"
	"github.com/docker/libnetwork/internal/netstate"
)

func (f *Fake) applyIntent(c netstate.Change, intent netstate.Intent) error {
	if c.Namespace != "" {
		return cnm.E("", cnm.Invalid, fmt.Errorf("the firewall is managed only in the host's namespace"))
	}
	for _, intents := range []map[string][]netstate.Intent{f.intents, f.wanted} {
		own := slices.DeleteFunc(slices.Clone(intents[c.Owner]), func(i netstate.Intent) bool { return i == intent })
		if c.Verb == netstate.Add {
			own = insertSorted(own, intent)
		}
		intents[c.Owner] = own
		if len(own) == 0 {
			delete(intents, c.Owner)
		}
	}
	return nil
}

// insertSorted inserts an object into a list, keeping the list sorted by each object's String result. Observe can then
// return the list without sorting it.
func insertSorted[T fmt.Stringer](list []T, object T) []T {
	i, _ := slices.BinarySearchFunc(list, object.String(), func(o T, text string) int { return strings.Compare(o.String(), text) })
	return slices.Insert(list, i, object)
}

func (f *Fake) filtered() []netstate.Part {
	var out []netstate.Part
	for _, owner := range slices.Sorted(maps.Keys(f.intents)) {
		out = append(out, netstate.Part{Owner: owner, Intents: slices.Clone(f.intents[owner])})
	}
	return out
}

// FlushFirewall deletes all firewall rules, as another program would, and notifies the firewall's watchers.
func (f *Fake) FlushFirewall() {
	f.mu.Lock()
	defer f.mu.Unlock()
	clear(f.intents)
	for _, notify := range f.disturbed {
		notify()
	}
}

// Firewall returns a fake firewall, which stores rules in memory and filters nothing.
func (f *Fake) Firewall() kernel.Firewall { return fakeFirewall{f} }

type fakeFirewall struct{ f *Fake }

func (fakeFirewall) Backend(context.Context) (string, error) { return "fake", nil }

func (w fakeFirewall) Restore(context.Context) (int, error) {
	w.f.mu.Lock()
	defer w.f.mu.Unlock()
	missing := 0
	for owner, intents := range w.f.wanted {
		missing += len(intents) - len(w.f.intents[owner])
	}
	w.f.intents = maps.Clone(w.f.wanted)
	return missing, nil
}

func (fakeFirewall) Clean(context.Context) error { return nil }

func (w fakeFirewall) Watch(ctx context.Context, notify func()) error {
	w.f.mu.Lock()
	defer w.f.mu.Unlock()
	w.f.disturbed = append(w.f.disturbed, func() {
		if ctx.Err() == nil {
			notify()
		}
	})
	return nil
}

// Ports returns a fake implementation, which binds no real ports and cannot dial.
func (f *Fake) Ports() kernel.Ports { return fakePorts{f} }

// Hostname returns the name of the real host.
func (*Fake) Hostname() (string, error) { return os.Hostname() }

// StartFlowCache does nothing, because the fake carries no packets.
func (*Fake) StartFlowCache(context.Context, kernel.FlowCacheOptions) {}

// FlowCache reports that there is none.
func (*Fake) FlowCache() kernel.FlowCache {
	return kernel.FlowCache{Unavailable: kernel.Absent("eBPF")}
}

type fakePorts struct{ f *Fake }

func (fakePorts) Do(fn func() error) error { return fn() }

// Bind returns a pipe in place of a socket. The fake does not track ports.
func (p fakePorts) Bind(_ context.Context, protocol netstate.Protocol, address netip.AddrPort, _ bool) (*os.File, error) {
	read, write, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	return read, write.Close()
}

func (fakePorts) Admit(netstate.Protocol, *os.File) error { return nil }

func (fakePorts) InUse(context.Context, netstate.Protocol, netstate.PortRange) ([]netstate.PortUse, error) {
	return nil, nil
}

func (fakePorts) Ephemeral(context.Context) (first, last uint16, reserved []netstate.PortRange, err error) {
	return 32768, 60999, nil, nil
}

func (fakePorts) Dial(context.Context, string, string) (net.Conn, error) {
	return nil, cnm.E("dial", cnm.Unsupported, fmt.Errorf("a fake host has no traffic"))
}

func (fakePorts) DHCP(context.Context, string, uint32) (cnm.ClientSocket, error) {
	return nil, cnm.E("ask DHCP servers", cnm.Unsupported, fmt.Errorf("a fake host has no traffic"))
}

// Grant does nothing, and neither do Granted, Hold and Track: a fake host has no traffic.
func (fakeFirewall) Grant(context.Context, []netstate.Grant) error         { return nil }
func (fakeFirewall) GrantsInUse(context.Context) ([]netstate.Grant, error) { return nil, nil }
func (fakeFirewall) Granted(context.Context) ([]netstate.Grant, error)     { return nil, nil }
func (fakeFirewall) Hold(context.Context, *netstate.Hold) error            { return nil }
func (fakeFirewall) Track(context.Context, string, []netip.Addr, func(netip.Addr) bool) error {
	return nil
}

// CanCheckNames succeeds, and CheckNames never calls its callbacks.
func (fakeFirewall) CanCheckNames(context.Context) error { return nil }
func (fakeFirewall) CheckNames(context.Context, func(netstate.QueuedPacket) netstate.QueueVerdict, func(error)) error {
	return nil
}

func (p fakePorts) DialChecked(ctx context.Context, network, address string) (net.Conn, error) {
	return p.Dial(ctx, network, address)
}

func (fakePorts) Probes(context.Context, string) (kernel.ProbeSocket, error) {
	return nil, cnm.E("", cnm.Unsupported, errors.New("the fake host sends no packets"))
}

func (fakePorts) Arrivals() (sys.Arrivals, error) {
	return nil, cnm.E("", cnm.Unsupported, errors.New("the fake host receives no connections"))
}

func (fakePorts) Segments(context.Context, netip.Addr) ([]netstate.Segment, error) { return nil, nil }

func (fakePorts) Uplink(context.Context, netip.Addr) (netstate.Uplink, error) {
	return netstate.Uplink{}, nil
}

func (fakePorts) WatchSegments(func()) (stop func(), err error) { return func() {}, nil }

func (fakePorts) RunCommand(context.Context, []string, []string) error {
	return cnm.E("", cnm.Unsupported, errors.New("the fake host runs no programs"))
}

func (fakePorts) Election(context.Context, netstate.Segment, netip.Addr) (sys.ElectionSocket, error) {
	return nil, cnm.E("", cnm.Unsupported, errors.New("the fake host sends no packets"))
}

// ConnectionLimit implements kernel.Firewall. A fake host has no connections to limit.
func (fakeFirewall) ConnectionLimit(context.Context) (netstate.ConnectionLimit, error) {
	return netstate.ConnectionLimit{}, nil
}

// Tracked returns nil, because a fake host has no connections.
func (fakeFirewall) Tracked(context.Context, int) (map[netip.Addr]int, error) { return nil, nil }

// EndOutbound does nothing, because the fake has no connections.
func (fakeFirewall) EndOutbound(context.Context, string, []string, []netip.Addr, netstate.DestinationFilter) error {
	return nil
}

// Package nokernel is the kernel.Host of systems other than Linux. It has no namespaces, links or firewall: it observes nothing,
// removing something succeeds, and creating something is Unsupported. It builds on Linux too, where tests inject it.
package nokernel

import (
	"context"
	"errors"
	"net/netip"
	"os"
	"reflect"
	"runtime"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel"
	"github.com/docker/libnetwork/internal/kernel/sys"
	"github.com/docker/libnetwork/internal/netstate"
)

// Host is a kernel.Host without namespaces, links or a firewall.
type Host struct{}

// Selected reports whether an engine will use this package's stub Host instead of a real Linux kernel. The "injected"
// parameter is a kernel.Host supplied by a test. If it is nil, the stub is used on every system except Linux.
func Selected(injected kernel.Host) bool {
	_, is := injected.(Host)
	return is || (injected == nil && runtime.GOOS != "linux")
}

// Unsupported returns the error for a driver or feature that needs Linux.
func Unsupported(subject string) error {
	return cnm.E(subject, cnm.Unsupported, errors.New("supported only on Linux"))
}

// Apply treats removals as successful no-ops, and returns Unsupported for any other change.
func (Host) Apply(_ context.Context, changes netstate.Changes) error {
	for _, c := range changes {
		if c.Verb != netstate.Delete && c.Verb != netstate.Remove && !emptyTable(c.Object) {
			return Unsupported(c.String())
		}
	}
	return nil
}

// Compare reports every non-empty netstate.Table in the desired state as missing.
func (Host) Compare(_ context.Context, wanted []netstate.Part, _ bool) (missing netstate.Changes, _ error) {
	for _, p := range wanted {
		for _, table := range p.Tables {
			if !emptyTable(table) {
				missing = append(missing, netstate.Change{Verb: netstate.Add, Owner: p.Owner, Namespace: p.Namespace, Object: table})
			}
		}
	}
	return missing, nil
}

// emptyTable reports whether an object is an empty netstate.Table. Writing an empty table counts as removing the table.
func emptyTable(object netstate.Object) bool {
	_, is := object.(netstate.Table)
	return is && reflect.ValueOf(object).IsZero()
}

// Observe returns nothing, because this host has no kernel state.
func (Host) Observe(context.Context, ...string) ([]netstate.Part, error) { return nil, nil }

// Watch implements kernel.Host. It never calls notify.
func (Host) Watch(context.Context, func([]string)) error { return nil }

// Steer returns Unsupported, because there is no WireGuard.
func (Host) Steer(context.Context, string, func(netstate.PublicKey, netstate.Session) netstate.Course) error {
	return Unsupported("WireGuard")
}

// WireGuard returns Unsupported.
func (Host) WireGuard(string) (sys.WireGuard, error) { return nil, Unsupported("WireGuard") }

// Forget does nothing, because there are no conntrack entries.
func (Host) Forget(...netip.Addr) {}

// SplitDNS returns Unsupported.
func (Host) SplitDNS(context.Context, string, netip.Addr, []string) error {
	return Unsupported("split DNS")
}

// WatchSplitDNS does nothing, as on a Linux host without a system bus.
func (Host) WatchSplitDNS(func()) (stop func(), err error) { return func() {}, nil }

// Namespaces returns an implementation that has no namespaces and cannot create any.
func (Host) Namespaces() sys.Namespaces { return namespaces{} }

// Container returns an implementation that can only list the host's subnets. Its other methods return Unsupported.
func (Host) Container() sys.Container { return container{} }

// Ports returns an implementation that can dial from the host, but cannot bind ports.
func (Host) Ports() sys.Ports { return ports{} }

// Hostname returns the host name.
func (Host) Hostname() (string, error) { return os.Hostname() }

// StartFlowCache does nothing.
func (Host) StartFlowCache(context.Context, kernel.FlowCacheOptions) {}

// FlowCache reports that there is none.
func (Host) FlowCache() kernel.FlowCache {
	return kernel.FlowCache{Unavailable: Unsupported("the flow cache")}
}

// Features returns a Prober that reports every kernel feature as Unsupported.
func (Host) Features() sys.Prober { return prober{} }

// Firewall returns a firewall that has no rules and cannot add any.
func (Host) Firewall() kernel.Firewall { return firewall{} }

// PacketLog returns an implementation whose methods all return Unsupported.
func (Host) PacketLog() sys.PacketLog { return packetLog{} }

// Close does nothing.
func (Host) Close() error { return nil }

type prober struct{}

func (prober) List() ([]sys.FeatureStatus, error) { return nil, Unsupported("kernel features") }

func (prober) Require(features ...sys.Feature) error {
	if len(features) == 0 {
		return nil
	}
	return Unsupported(string(features[0]))
}

func (prober) FastPath() error { return Unsupported("the fast path") }

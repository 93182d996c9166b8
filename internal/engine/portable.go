package engine

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel"
	"github.com/docker/libnetwork/internal/kernel/nokernel"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/util/undo"
)

// This file rejects Linux-only features on other operating systems.

// portable reports whether the engine runs without kernel networking support, as on systems other than Linux.
func (e *Engine) portable() bool { return nokernel.Selected(e.Config.Machine) }

// needLinux returns nil on Linux. On other systems it returns an Unsupported error that names the given feature.
func (e *Engine) needLinux(subject string) error {
	if !e.portable() {
		return nil
	}
	return nokernel.Unsupported(subject)
}

// linuxDriver reports whether the named driver is built in but unavailable, because it needs Linux and the engine runs
// on another system.
func (e *Engine) linuxDriver(name string) bool {
	return e.portable() && name != "null" && e.providers.Drivers[name] != nil
}

// request pairs the name of a Linux-only feature with whether the caller asked for it.
type request struct {
	feature string
	asked   bool
}

// refuse returns an Unsupported error that names the first Linux-only feature that the caller has requested. It returns
// nil if none was requested.
func refuse(requests ...request) error {
	for _, r := range requests {
		if r.asked {
			return nokernel.Unsupported(r.feature)
		}
	}
	return nil
}

// refuseOptions returns an Unsupported error if an option's key starts with one of the prefixes, and nil otherwise. The
// case of the keys is ignored.
func refuseOptions(options map[string]string, prefixes ...string) error {
	for _, key := range slices.Sorted(maps.Keys(options)) {
		if slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(strings.ToLower(key), prefix) }) {
			return nokernel.Unsupported(fmt.Sprintf("option %q", key))
		}
	}
	return nil
}

// checkSystem returns an error if c has settings that this operating system does not support. In that case it also
// closes c.Store and c.Shared, because the caller has handed them over to the engine and will not close them.
func (c *Config) checkSystem() error {
	if !nokernel.Selected(c.Machine) {
		return nil
	}
	err := refuse(
		request{"a network namespace for the host", c.HostNamespace != ""},
		request{"a cluster store", c.Shared != nil},
		request{"the embedded DNS server", c.DNS.IsValid()},
		request{fmt.Sprintf("firewall backend %q", c.Firewall), c.Firewall != "" && c.Firewall != kernel.NoFirewall},
		request{"firewall marks", c.AcceptMask != 0 || c.ServiceMask != 0},
		request{"floating addresses", len(c.RoutedAddresses) > 0},
		request{`options of driver "bridge"`, len(c.Bridge) > 0},
	)
	return c.closeStoresAfter(err)
}

// closeStoresAfter closes c.Store and c.Shared if err is not nil, and returns all errors.
func (c *Config) closeStoresAfter(err error) error {
	for _, store := range []Store{c.Store, c.Shared} {
		if err != nil && store != nil {
			err = errors.Join(err, store.Close())
		}
	}
	return err
}

// systemCheck rejects networks, sandboxes and endpoints that need Linux when the engine runs on another system. It is a
// cnm.Feature, and runs in each commit before any feature that allocates resources or calls a plugin.
type systemCheck struct{ *Engine }

// Reserve implements cnm.Feature. Outside Linux, it returns an error for a new or modified record that needs Linux.
// Records written on a Linux host still load, and can be deleted.
func (s systemCheck) Reserve(_ context.Context, _ *undo.Stack, v *cnm.View, c *cnm.Change) error {
	if !s.portable() || c.Repair {
		return nil
	}
	for _, p := range c.Networks {
		if p.Is != nil && p.Is != p.Was {
			if err := s.network(p.Is); err != nil {
				return c.About(p.Is.ID, err)
			}
		}
	}
	for _, p := range c.Sandboxes {
		if p.Is != nil && p.Is != p.Was {
			if err := s.sandbox(p.Is); err != nil {
				return c.About(p.Is.ID, err)
			}
		}
	}
	for _, p := range c.Endpoints {
		if p.Is != nil && p.Is != p.Was && !cnm.Leaves(p) {
			if err := s.endpoint(v.With(c).Network(p.Is.NetworkID), p.Is); err != nil {
				return c.About(p.Is.ID, err)
			}
		}
	}
	return nil
}

// Parts implements cnm.Feature. It returns nothing, because the check needs no kernel state.
func (systemCheck) Parts(*cnm.View, *cnm.Change) ([]netstate.Part, error) { return nil, nil }

// Follow implements cnm.Feature. It does nothing, because the check has no work after a commit.
func (systemCheck) Follow(context.Context, *cnm.View, *cnm.Change) {}

// network returns an error if n needs Linux and this system is not Linux.
func (s systemCheck) network(n *Network) error {
	if !s.portable() {
		return nil
	}
	if s.linuxDriver(n.Driver) {
		advice := `use a plugin, or the driver "null"`
		if n.IsGateway() {
			advice = "the plugin must answer Join with a gateway or DisableGatewayService, or the network must be internal"
		}
		return fmt.Errorf("%w; %s", nokernel.Unsupported(fmt.Sprintf("driver %q", n.Driver)), advice)
	}
	if err := refuseOptions(n.Options, "com.docker.network.advertise_addr_", "com.docker.network.container_iface_prefix", "containerifaceprefix"); err != nil {
		return err
	}
	return refuse(
		request{`IPAM driver "dhcp"`, n.IPAM.Driver == cnm.DHCP},
		request{"policies", len(n.Policies) > 0},
		request{"host access", n.HostAccess},
		request{"swarm networks", n.Dynamic || n.Ingress},
		request{"networks of global scope", n.Scope == cnm.Global},
	)
}

func (systemCheck) sandbox(sb *Sandbox) error {
	return refuse(
		request{"network namespaces", sb.Namespace.Kind != cnm.NoNamespace && sb.Namespace.Kind != cnm.HostNamespace},
		request{"published ports", len(sb.PortBindings) > 0},
		request{"allow-lists", sb.AllowList != nil},
	)
}

// endpoint returns an error if ep needs Linux. n is nil if the network has just been deleted.
func (s systemCheck) endpoint(n *Network, ep *Endpoint) error {
	if n != nil && s.linuxDriver(n.Driver) {
		return s.network(n)
	}
	const prefix = "com.docker.network.endpoint."
	if err := refuseOptions(ep.Options, prefix+"ifname", prefix+"sysctls", prefix+"bandwidth."); err != nil {
		return err
	}
	return refuse(
		request{"services", ep.Balanced || ep.Service != "" || ep.Task != nil},
		request{"published ports", len(ep.PortBindings) > 0},
		request{"aliases in the embedded DNS server", len(ep.MyAliases)+len(ep.Aliases) > 0},
	)
}

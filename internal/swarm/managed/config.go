package managed

import (
	"context"
	"fmt"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/plugin"
)

// Config describes a managed cluster, as reported by the external program that joined this host to it.
type Config struct {
	// Plugin is the name of a plugin provided by the external program that joined this host to the cluster. The plugin
	// looks up the cluster's networks, and gets their addresses from the cluster manager.
	Plugin string
	// Address is this host's address in the cluster.
	Address netip.Addr
	// Managers are the addresses of the hosts through which to join.
	Managers []netip.Addr
	// Port is the UDP port of the cluster's overlay networks; zero means 4789.
	Port uint16
	// Keys is the complete list of gossip encryption keys.
	Keys []cluster.Key
	// NetworkKeys is the complete list of IPsec keys for encrypted networks.
	NetworkKeys []cluster.Key
	// Ingress is nil if the cluster has no network for published ports.
	Ingress *Ingress
}

// Ingress describes the network that carries connections to service ports published on every host.
type Ingress struct {
	ID, Name string
	// Address is the address of this host's load balancer, with the subnet's prefix length.
	Address netip.Prefix
	// Options are the overlay driver's options.
	Options map[string]string
}

// The range of UDP ports that a manager can choose for overlay networks.
const leastClusterPort, lastClusterPort = 1024, 49151

func (m *Config) check() error {
	switch {
	case !plugin.ValidName(m.Plugin):
		return invalid("plugin %q: invalid name", m.Plugin)
	case !m.Address.IsValid() || m.Address.IsUnspecified() || m.Address.IsMulticast():
		return invalid("address %q: want the one at which other hosts reach this one", m.Address)
	case len(m.Managers) == 0:
		return invalid("managers: none given; want at least one address")
	case m.Port != 0 && (m.Port < leastClusterPort || m.Port > lastClusterPort):
		return invalid("port %d: want one from %d to %d, or 0 for the default", m.Port, leastClusterPort, lastClusterPort)
	case m.Ingress != nil && (cnm.CheckID(m.Ingress.ID) != nil || cnm.CheckPrintable(m.Ingress.Name) != nil || !m.Ingress.Address.Addr().Is4()):
		return invalid("ingress network: want its id, its name, and this host's IPv4 address there, as in 10.0.0.3/24")
	case len(m.Keys) == 0:
		return invalid("keys: none given; want the cluster's keys")
	}
	_, err := cluster.SortKeys(slices.Concat(m.Keys, m.NetworkKeys))
	return err
}

func (m *Config) equal(o *Config) bool {
	return m.Plugin == o.Plugin && m.Address == o.Address && m.Port == o.Port && slices.Equal(m.Managers, o.Managers) &&
		sameKeys(m.Keys, o.Keys) && sameKeys(m.NetworkKeys, o.NetworkKeys)
}

func sameKeys(a, b []cluster.Key) bool {
	return slices.EqualFunc(a, b, func(a, b cluster.Key) bool { return a.Time == b.Time && slices.Equal(a.Secret, b.Secret) })
}

// provider implements cluster.Provider. It is immutable; a new Config gets a new provider.
type provider struct{ *Config }

func (provider) IsManager() bool               { return false }
func (provider) IsAgent() bool                 { return true }
func (p provider) GetListenAddress() string    { return p.Address.String() }
func (p provider) GetAdvertiseAddress() string { return p.Address.String() }
func (provider) GetDataPathAddress() string    { return "" }
func (provider) Watch(context.Context, func()) {}
func (p provider) GetRemoteAddressList() (out []string) {
	for _, address := range p.Managers {
		out = append(out, address.String())
	}
	return out
}

func invalid(format string, args ...any) error {
	return cnm.E("", cnm.Invalid, fmt.Errorf(format, args...))
}

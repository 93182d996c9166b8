package engine

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/drivers/overlay"
	"github.com/docker/libnetwork/internal/plugin"
	"github.com/docker/libnetwork/internal/plugin/protocol"
)

// Managed is what another program says of the cluster that it has brought this host into.
type Managed struct {
	// Plugin is the name of that program as a plugin: it finds the cluster's networks, and has their addresses from the manager.
	Plugin string
	// Address is where other hosts reach this one, and Managers are the addresses of those to join through.
	Address  netip.Addr
	Managers []netip.Addr
	// Port is the UDP port of the cluster's overlay networks; zero means 4789.
	Port uint16
	// Keys are all those by which the hosts encrypt what they tell each other.
	Keys []cluster.Key
	// NetworkKeys are all those by which they encrypt networks.
	NetworkKeys []cluster.Key
	// Ingress is nil if the cluster has no network for published ports.
	Ingress *ManagedIngress
}

// ManagedIngress is the network that carries connections to the ports which all hosts of the cluster publish.
type ManagedIngress struct {
	ID, Name string
	// Address is that of this host's load balancer, with the length of the subnet.
	Address netip.Prefix
	// Options are those of the driver for overlay networks.
	Options map[string]string
}

// Ports that a manager can choose for overlay networks.
const leastClusterPort, lastClusterPort = 1024, 49151

func (m *Managed) check() error {
	switch {
	case !plugin.ValidName(m.Plugin):
		return invalid("plugin %q: invalid name", m.Plugin)
	case !m.Address.IsValid() || m.Address.IsUnspecified() || m.Address.IsMulticast():
		return invalid("address %q: want the one at which other hosts reach this one", m.Address)
	case len(m.Managers) == 0:
		return invalid("managers: none given; want at least one address")
	case m.Port != 0 && (m.Port < leastClusterPort || m.Port > lastClusterPort):
		return invalid("port %d: want one from %d to %d, or 0 for the default", m.Port, leastClusterPort, lastClusterPort)
	case m.Ingress != nil && (CheckID(m.Ingress.ID) != nil || checkName(m.Ingress.Name) != nil || !m.Ingress.Address.Addr().Is4()):
		return invalid("ingress network: want its id, its name, and this host's IPv4 address there, as in 10.0.0.3/24")
	case len(m.Keys) == 0:
		return invalid("keys: none given; want the cluster's keys")
	}
	_, err := cluster.SortKeys(slices.Concat(m.Keys, m.NetworkKeys))
	return err
}

func (m *Managed) equal(o *Managed) bool {
	return m.Plugin == o.Plugin && m.Address == o.Address && m.Port == o.Port && slices.Equal(m.Managers, o.Managers) &&
		sameKeys(m.Keys, o.Keys) && sameKeys(m.NetworkKeys, o.NetworkKeys)
}

func sameKeys(a, b []cluster.Key) bool {
	return slices.EqualFunc(a, b, func(a, b cluster.Key) bool { return a.Time == b.Time && slices.Equal(a.Secret, b.Secret) })
}

// managedProvider implements cluster.Provider. It never changes: another one takes its place.
type managedProvider struct{ *Managed }

func (managedProvider) IsManager() bool               { return false }
func (managedProvider) IsAgent() bool                 { return true }
func (p managedProvider) GetListenAddress() string    { return p.Address.String() }
func (p managedProvider) GetAdvertiseAddress() string { return p.Address.String() }
func (managedProvider) GetDataPathAddress() string    { return "" }
func (managedProvider) Watch(context.Context, func()) {}
func (p managedProvider) GetRemoteAddressList() (out []string) {
	for _, address := range p.Managers {
		out = append(out, address.String())
	}
	return out
}

// Managed reports whether SetManaged has made this host part of a cluster.
func (e Cluster) Managed() bool { return e.managed.Load() != nil }

// SetManaged makes this host part of a cluster of which another program tells, and may be called again at any time: what is as before
// stays as it is. Containers go on when that program ends.
func (e Cluster) SetManaged(ctx context.Context, m Managed) (err error) {
	defer func() { err = cnm.Wrap("join a managed cluster", err) }()
	if err := m.check(); err != nil {
		return err
	}
	if e.shared != nil {
		return cnm.E("", cnm.Forbidden, errors.New("this host already uses a cluster store; leave that cluster first: dnet cluster leave"))
	}
	e.managing.Lock()
	defer e.managing.Unlock()
	was := e.managed.Load()
	if was != nil && was.equal(&m) {
		return e.matchIngress(ctx, m.Ingress)
	}
	if was == nil || !sameKeys(was.Keys, m.Keys) {
		if err := e.SetKeys(m.Keys); err != nil {
			return err
		}
	}
	if was == nil || !sameKeys(was.NetworkKeys, m.NetworkKeys) {
		if err := e.SetChannelKeys(m.NetworkKeys); err != nil {
			return err
		}
	}
	overlay.SetClusterPort(m.Port)
	if was != nil && was.Address != m.Address {
		e.SetProvider(nil) // sockets are at the old address
		e.WaitStopped()
	}
	if was == nil || was.Address != m.Address || !slices.Equal(was.Managers, m.Managers) {
		e.SetProvider(managedProvider{&m})
	}
	e.managed.Store(&m)
	return e.matchIngress(ctx, m.Ingress)
}

// matchIngress makes this host's copy of the ingress network, and deletes one that the cluster does not have any more.
func (e Cluster) matchIngress(ctx context.Context, want *ManagedIngress) error {
	for _, n := range e.View().Networks() {
		if n.Ingress && (want == nil || n.ID != want.ID || n.BalancerIP != want.Address.Addr()) {
			if err := e.DeleteNetwork(ctx, n); err != nil {
				return err
			}
		}
	}
	if want == nil || e.View().Network(want.ID) != nil {
		return nil
	}
	_, err := e.Inside().CreateNetwork(ctx, Network{
		ID: want.ID, Name: want.Name, Driver: "overlay", Dynamic: true, EnableIPv4: true, Options: want.Options,
		Ingress: true, BalancerIP: want.Address.Addr(), IPAM: IPAMConfig{IPv4: []PoolConfig{{Pool: want.Address.Masked()}}},
	})
	return cnm.Wrap("containers can use its networks, but this host does not publish the ports of its services", err)
}

// EndManaged takes this host out of that cluster, and deletes its copies of the cluster's networks. It is refused while containers are
// there, unless force is true: then they lose their connection.
func (e Cluster) EndManaged(ctx context.Context, force bool) (err error) {
	defer func() { err = cnm.Wrap("leave the managed cluster", err) }()
	e.managing.Lock()
	defer e.managing.Unlock()
	v := e.View()
	var networks []*Network
	for _, n := range v.Networks() {
		if !n.Dynamic || n.Ingress {
			continue
		}
		networks = append(networks, n)
		if endpoints := v.EndpointsOf(n.ID); len(endpoints) > 0 && !force {
			return cnm.E("", cnm.Forbidden, fmt.Errorf("%d endpoints are on network %q, such as %q; delete them first, or use --force", len(endpoints), n.Name, endpoints[0].Name))
		}
	}
	for _, n := range networks {
		for _, ep := range v.EndpointsOf(n.ID) {
			if err := e.Inside().DeleteEndpoint(ctx, ep, true); err != nil && !errors.Is(err, cnm.NotFound) {
				return err
			}
		}
		if err := e.DeleteNetwork(ctx, n); err != nil && !errors.Is(err, cnm.NotFound) {
			return err
		}
	}
	if err := e.matchIngress(ctx, nil); err != nil {
		return err
	}
	e.managed.Store(nil)
	e.SetProvider(nil)
	e.WaitStopped()
	return nil
}

// ManagedNetwork has this host know a network of the manager's cluster, by its name or id. NotFound means that there is none, or
// no such cluster.
func (e Cluster) ManagedNetwork(ctx context.Context, name string) (*Network, error) {
	managed := e.managed.Load()
	if managed == nil {
		return nil, cnm.E("", cnm.NotFound, errors.New("this host is not in a managed cluster"))
	}
	ctx, cancel := context.WithTimeout(ctx, findTime)
	defer cancel()
	program, err := e.providers.registry.Get(ctx, managed.Plugin, protocol.ClusterManager)
	if err != nil {
		return nil, err
	}
	var found protocol.FindNetworkReply
	if err := program.Repeat(ctx, protocol.FindNetwork, protocol.FindNetworkRequest{Name: name}, &found); err != nil {
		return nil, err
	}
	if found.ID == "" {
		return nil, cnm.E("", cnm.NotFound, fmt.Errorf("the cluster manager reports %.300q", found.Reason))
	}
	draft := Network{
		ID: found.ID, Name: found.Name, Driver: "overlay", Dynamic: true, EnableIPv4: true, Attachable: true, Internal: found.Internal, Options: found.Options,
		IPAM: IPAMConfig{Driver: managed.Plugin, AddressSpace: managed.Plugin, Options: map[string]string{"network": found.ID}},
	}
	for _, text := range found.Subnets {
		prefix, err := netip.ParsePrefix(text)
		if err != nil {
			return nil, cnm.E("", cnm.Internal, fmt.Errorf("plugin %q: subnet %.60q of network %q: want one in CIDR form", managed.Plugin, text, name))
		}
		draft.IPAM.IPv4 = append(draft.IPAM.IPv4, PoolConfig{Pool: prefix})
	}
	n, err := e.Inside().CreateNetwork(ctx, draft)
	if there := e.View().Network(found.ID); err != nil && there != nil {
		return there, nil // another request was first
	}
	return n, err
}

// findTime is how long the manager of a cluster may take to find a network.
const findTime = 15 * time.Second

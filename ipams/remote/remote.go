// Package remote registers the IPAM plugins found by a plugin getter as drivers in a registry. It exists for
// compatibility with the legacy libnetwork API; a controller discovers its plugins itself.
package remote

import (
	"errors"
	"fmt"
	"log/slog"
	"net"

	"github.com/docker/libnetwork/config"
	"github.com/docker/libnetwork/discoverapi"
	"github.com/docker/libnetwork/ipamapi"
	"github.com/docker/libnetwork/ipams/remote/api"
	"github.com/docker/libnetwork/types"
)

// PluginResponse is the response to a call to an IPAM plugin.
type PluginResponse interface {
	// IsSuccess reports whether the call succeeded.
	IsSuccess() bool
	// GetError returns the error message of the response.
	GetError() string
}

// Init registers each IPAM plugin as a driver with the callback ic. It finds the plugins through ic.GetPluginGetter,
// and also registers plugins that appear later. If there is no plugin getter, Init does nothing. Registration failures
// are logged. The store parameters l and g are ignored, because plugins keep their own state.
func Init(ic ipamapi.Callback, l, g interface{}) error {
	getter := ic.GetPluginGetter()
	if getter == nil {
		return nil
	}
	add := func(name string, client config.PluginClient) {
		if err := register(ic, name, client); err != nil {
			slog.Error("register plugin for addresses", "plugin", name, "error", err)
		}
	}
	getter.Handle(ipamapi.PluginEndpointType, add)
	var found []config.Plugin
	// Use Docker's list of managed plugins if the getter offers it. The fallback, GetAllByCap, can be slow: it waits
	// for every plugin that has a socket but does not answer.
	if engine, ok := getter.(interface {
		GetAllManagedPluginsByCap(capability string) []config.Plugin
	}); ok {
		found = engine.GetAllManagedPluginsByCap(ipamapi.PluginEndpointType)
	} else if all, err := getter.GetAllByCap(ipamapi.PluginEndpointType); err != nil {
		return fmt.Errorf("find plugins for addresses: %w", err)
	} else {
		found = all
	}
	for _, plugin := range found {
		add(plugin.Name(), plugin.Client())
	}
	return nil
}

// caller is the interface for calling a plugin. It matches config.PluginClient.
type caller interface {
	Call(method string, args, ret interface{}) error
}

func register(ic ipamapi.Callback, name string, client caller) error {
	m := &manager{name, client}
	var answer api.GetCapabilityResponse
	if err := m.call("GetCapabilities", nil, &answer); err != nil {
		// GetCapabilities failed, so assume that the plugin has no special requirements. The method is optional, and the
		// plugin client cannot tell a missing method from other errors.
		slog.Info("the plugin does not say what it needs, so nothing is assumed", "plugin", name, "error", err)
		return ic.RegisterIpamDriver(name, m)
	}
	return ic.RegisterIpamDriverWithCapabilities(name, m, answer.ToCapability())
}

// manager implements ipamapi.Ipam by calling an IPAM plugin.
type manager struct {
	name   string
	client caller
}

func (m *manager) call(method string, request interface{}, answer PluginResponse) error {
	err := m.client.Call(ipamapi.PluginEndpointType+"."+method, request, answer)
	if err == nil && !answer.IsSuccess() {
		err = errors.New(answer.GetError())
	}
	if err != nil {
		return fmt.Errorf("plugin %q: %s: %w", m.name, method, err)
	}
	return nil
}

// GetDefaultAddressSpaces implements ipamapi.Ipam. It asks the plugin for its local and global address spaces.
func (m *manager) GetDefaultAddressSpaces() (local, global string, err error) {
	var answer api.GetAddressSpacesResponse
	err = m.call("GetDefaultAddressSpaces", nil, &answer)
	return answer.LocalDefaultAddressSpace, answer.GlobalDefaultAddressSpace, err
}

// RequestPool implements ipamapi.Ipam. If the plugin returns an invalid subnet, the pool is released again.
func (m *manager) RequestPool(addressSpace, pool, subPool string, options map[string]string, v6 bool) (string, *net.IPNet, map[string]string, error) {
	var answer api.RequestPoolResponse
	request := &api.RequestPoolRequest{AddressSpace: addressSpace, Pool: pool, SubPool: subPool, Options: options, V6: v6}
	if err := m.call("RequestPool", request, &answer); err != nil {
		return "", nil, nil, err
	}
	subnet, err := types.ParseCIDR(answer.Pool)
	if err != nil {
		return "", nil, nil, errors.Join(fmt.Errorf("plugin %q: RequestPool: the answer: %w", m.name, err), m.ReleasePool(answer.PoolID))
	}
	return answer.PoolID, subnet, answer.Data, nil
}

// ReleasePool implements ipamapi.Ipam. It asks the plugin to free a subnet.
func (m *manager) ReleasePool(poolID string) error {
	return m.call("ReleasePool", &api.ReleasePoolRequest{PoolID: poolID}, &api.ReleasePoolResponse{})
}

// RequestAddress implements ipamapi.Ipam. It returns a nil address if the plugin returns none. If the plugin returns an
// address that cannot be parsed, RequestAddress fails. That address stays allocated in the plugin, because it cannot be
// passed to ReleaseAddress.
func (m *manager) RequestAddress(poolID string, ip net.IP, options map[string]string) (*net.IPNet, map[string]string, error) {
	request := &api.RequestAddressRequest{PoolID: poolID, Options: options}
	if ip != nil {
		request.Address = ip.String()
	}
	var answer api.RequestAddressResponse
	if err := m.call("RequestAddress", request, &answer); err != nil {
		return nil, nil, err
	}
	if answer.Address == "" {
		return nil, answer.Data, nil
	}
	address, err := types.ParseCIDR(answer.Address)
	if err != nil {
		return nil, nil, fmt.Errorf("plugin %q: RequestAddress: the answer: %w", m.name, err)
	}
	return address, answer.Data, nil
}

// ReleaseAddress implements ipamapi.Ipam. It asks the plugin to free an address.
func (m *manager) ReleaseAddress(poolID string, ip net.IP) error {
	request := &api.ReleaseAddressRequest{PoolID: poolID}
	if ip != nil {
		request.Address = ip.String()
	}
	return m.call("ReleaseAddress", request, &api.ReleaseAddressResponse{})
}

// IsBuiltIn implements ipamapi.Ipam.
func (*manager) IsBuiltIn() bool { return false }

// DiscoverNew implements discoverapi.Discover. It does nothing, because the IPAM plugin protocol has no such message.
func (*manager) DiscoverNew(discoverapi.DiscoveryType, interface{}) error { return nil }

// DiscoverDelete implements discoverapi.Discover. It does nothing, because the IPAM plugin protocol has no such
// message.
func (*manager) DiscoverDelete(discoverapi.DiscoveryType, interface{}) error { return nil }

package remote

import (
	"errors"
	"fmt"
	"net"

	"github.com/docker/libnetwork/discoverapi"
	"github.com/docker/libnetwork/driverapi"
	"github.com/docker/libnetwork/drivers/remote/api"
	"github.com/docker/libnetwork/types"
)

// driver implements driverapi.Driver by calling a network plugin.
type driver struct {
	name   string
	client caller
}

// call invokes a plugin method. It returns the error message in the plugin's response, if there is one.
func (d *driver) call(method string, request interface{}, answer interface{ GetError() string }) error {
	err := d.client.Call(driverapi.NetworkPluginEndpointType+"."+method, request, answer)
	if err == nil && answer.GetError() != "" {
		err = errors.New(answer.GetError())
	}
	if err != nil {
		return fmt.Errorf("network plugin %q: %s: %w", d.name, method, err)
	}
	return nil
}

// refuse returns the error for an invalid plugin response.
func (d *driver) refuse(method string, err error) error {
	return fmt.Errorf("network plugin %q: %s: the answer: %w", d.name, method, err)
}

// Type implements driverapi.Driver: it is the plugin's name.
func (d *driver) Type() string { return d.name }

// IsBuiltIn implements driverapi.Driver.
func (*driver) IsBuiltIn() bool { return false }

// NetworkAllocate implements driverapi.Driver by calling the plugin's AllocateNetwork method.
func (d *driver) NetworkAllocate(nid string, options map[string]string, ipV4Data, ipV6Data []driverapi.IPAMData) (map[string]string, error) {
	var answer api.AllocateNetworkResponse
	err := d.call("AllocateNetwork", &api.AllocateNetworkRequest{NetworkID: nid, Options: options, IPv4Data: ipV4Data, IPv6Data: ipV6Data}, &answer)
	return answer.Options, err
}

// NetworkFree implements driverapi.Driver by calling the plugin's FreeNetwork method.
func (d *driver) NetworkFree(nid string) error {
	return d.call("FreeNetwork", &api.FreeNetworkRequest{NetworkID: nid}, &api.FreeNetworkResponse{})
}

// CreateNetwork implements driverapi.Driver. It asks the plugin to create the network with the given subnets.
func (d *driver) CreateNetwork(nid string, options map[string]interface{}, _ driverapi.NetworkInfo, ipV4Data, ipV6Data []driverapi.IPAMData) error {
	request := &api.CreateNetworkRequest{NetworkID: nid, Options: options, IPv4Data: ipV4Data, IPv6Data: ipV6Data}
	return d.call("CreateNetwork", request, &api.CreateNetworkResponse{})
}

// DeleteNetwork implements driverapi.Driver. It asks the plugin to delete the network.
func (d *driver) DeleteNetwork(nid string) error {
	return d.call("DeleteNetwork", &api.DeleteNetworkRequest{NetworkID: nid}, &api.DeleteNetworkResponse{})
}

// CreateEndpoint implements driverapi.Driver. It asks the plugin to create the endpoint, and stores the addresses that
// the plugin chose in ifInfo. If those cannot be used, it deletes the endpoint again.
func (d *driver) CreateEndpoint(nid, eid string, ifInfo driverapi.InterfaceInfo, options map[string]interface{}) error {
	if ifInfo == nil {
		return types.BadRequestErrorf("network plugin %q: CreateEndpoint: there is nothing to take the interface's addresses", d.name)
	}
	request := &api.CreateEndpointRequest{NetworkID: nid, EndpointID: eid, Interface: &api.EndpointInterface{}, Options: options}
	if address := ifInfo.Address(); address != nil {
		request.Interface.Address = address.String()
	}
	if address := ifInfo.AddressIPv6(); address != nil {
		request.Interface.AddressIPv6 = address.String()
	}
	request.Interface.MacAddress = ifInfo.MacAddress().String()
	var answer api.CreateEndpointResponse
	if err := d.call("CreateEndpoint", request, &answer); err != nil {
		return err
	}
	if err := take(ifInfo, answer.Interface); err != nil {
		return errors.Join(d.refuse("CreateEndpoint", err), d.DeleteEndpoint(nid, eid))
	}
	return nil
}

// take copies the addresses that a plugin chose into the endpoint's InterfaceInfo. It parses all of them before it sets
// any.
func take(to driverapi.InterfaceInfo, from *api.EndpointInterface) error {
	if from == nil {
		return nil
	}
	var read api.Interface
	var err error
	if from.MacAddress != "" {
		if read.MacAddress, err = net.ParseMAC(from.MacAddress); err != nil {
			return err
		}
	}
	if from.Address != "" {
		if read.Address, err = types.ParseCIDR(from.Address); err != nil {
			return err
		}
	}
	if from.AddressIPv6 != "" {
		if read.AddressIPv6, err = types.ParseCIDR(from.AddressIPv6); err != nil {
			return err
		}
	}
	if read.MacAddress != nil {
		err = to.SetMacAddress(read.MacAddress)
	}
	for _, address := range []*net.IPNet{read.Address, read.AddressIPv6} {
		if err == nil && address != nil {
			err = to.SetIPAddress(address)
		}
	}
	return err
}

// DeleteEndpoint implements driverapi.Driver. It asks the plugin to delete the endpoint.
func (d *driver) DeleteEndpoint(nid, eid string) error {
	return d.call("DeleteEndpoint", &api.DeleteEndpointRequest{NetworkID: nid, EndpointID: eid}, &api.DeleteEndpointResponse{})
}

// EndpointOperInfo implements driverapi.Driver. It returns the plugin's operational data for the endpoint.
func (d *driver) EndpointOperInfo(nid, eid string) (map[string]interface{}, error) {
	var answer api.EndpointInfoResponse
	err := d.call("EndpointOperInfo", &api.EndpointInfoRequest{NetworkID: nid, EndpointID: eid}, &answer)
	return answer.Value, err
}

// Join implements driverapi.Driver. If the plugin's response is invalid, the join is undone with Leave.
func (d *driver) Join(nid, eid, sboxKey string, jinfo driverapi.JoinInfo, options map[string]interface{}) error {
	var answer api.JoinResponse
	if err := d.call("Join", &api.JoinRequest{NetworkID: nid, EndpointID: eid, SandboxKey: sboxKey, Options: options}, &answer); err != nil {
		return err
	}
	if err := join(jinfo, answer); err != nil {
		return errors.Join(d.refuse("Join", err), d.Leave(nid, eid))
	}
	return nil
}

func join(jinfo driverapi.JoinInfo, answer api.JoinResponse) error {
	if name := answer.InterfaceName; name != nil {
		if err := jinfo.InterfaceName().SetNames(name.SrcName, name.DstPrefix); err != nil {
			return err
		}
	}
	for _, gateway := range []struct {
		text string
		set  func(net.IP) error
	}{{answer.Gateway, jinfo.SetGateway}, {answer.GatewayIPv6, jinfo.SetGatewayIPv6}} {
		if gateway.text == "" {
			continue
		}
		ip := net.ParseIP(gateway.text)
		if ip == nil {
			return fmt.Errorf("gateway %.60q: is no address", gateway.text)
		}
		if err := gateway.set(ip); err != nil {
			return err
		}
	}
	for _, route := range answer.StaticRoutes {
		destination, err := types.ParseCIDR(route.Destination)
		if err != nil {
			return fmt.Errorf("route: %w", err)
		}
		nextHop := net.ParseIP(route.NextHop)
		if nextHop == nil && route.NextHop != "" {
			return fmt.Errorf("route to %q: next hop %.60q: is no address", route.Destination, route.NextHop)
		}
		if err := jinfo.AddStaticRoute(destination, route.RouteType, nextHop); err != nil {
			return err
		}
	}
	if answer.DisableGatewayService {
		jinfo.DisableGatewayService()
	}
	return nil
}

// Leave implements driverapi.Driver. It tells the plugin that the endpoint has left its sandbox.
func (d *driver) Leave(nid, eid string) error {
	return d.call("Leave", &api.LeaveRequest{NetworkID: nid, EndpointID: eid}, &api.LeaveResponse{})
}

// ProgramExternalConnectivity implements driverapi.Driver. It asks the plugin to publish the endpoint's ports on the
// host.
func (d *driver) ProgramExternalConnectivity(nid, eid string, options map[string]interface{}) error {
	request := &api.ProgramExternalConnectivityRequest{NetworkID: nid, EndpointID: eid, Options: options}
	return d.call("ProgramExternalConnectivity", request, &api.ProgramExternalConnectivityResponse{})
}

// RevokeExternalConnectivity implements driverapi.Driver. It asks the plugin to stop publishing the endpoint's ports.
func (d *driver) RevokeExternalConnectivity(nid, eid string) error {
	request := &api.RevokeExternalConnectivityRequest{NetworkID: nid, EndpointID: eid}
	return d.call("RevokeExternalConnectivity", request, &api.RevokeExternalConnectivityResponse{})
}

// EventNotify implements driverapi.Driver. It does nothing, because the plugin protocol has no gossip tables.
func (*driver) EventNotify(driverapi.EventType, string, string, string, []byte) {}

// DecodeTableEntry implements driverapi.Driver. It returns nothing, because the plugin protocol has no gossip tables.
func (*driver) DecodeTableEntry(string, string, []byte) (string, map[string]string) { return "", nil }

// DiscoverNew implements discoverapi.Discover. Only node events are passed to plugins, never keys or store settings.
func (d *driver) DiscoverNew(dType discoverapi.DiscoveryType, data interface{}) error {
	return d.discover("DiscoverNew", dType, data)
}

// DiscoverDelete implements discoverapi.Discover. It tells the plugin that a node has left.
func (d *driver) DiscoverDelete(dType discoverapi.DiscoveryType, data interface{}) error {
	return d.discover("DiscoverDelete", dType, data)
}

func (d *driver) discover(method string, dType discoverapi.DiscoveryType, data interface{}) error {
	if dType != discoverapi.NodeDiscovery {
		return nil
	}
	return d.call(method, &api.DiscoveryNotification{DiscoveryType: dType, DiscoveryData: data}, &api.DiscoveryResponse{})
}

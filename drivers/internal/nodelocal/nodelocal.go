// Package nodelocal provides placeholder drivers that tell a cluster manager about node-local network types, for which
// nothing is allocated cluster-wide. Controllers create these networks with their built-in drivers.
package nodelocal

import (
	"github.com/docker/libnetwork/datastore"
	"github.com/docker/libnetwork/discoverapi"
	"github.com/docker/libnetwork/driverapi"
	"github.com/docker/libnetwork/types"
)

// Register registers a placeholder driver for a network type. connectivity is its
// driverapi.Capability.ConnectivityScope.
func Register(dc driverapi.DriverCallback, networkType, connectivity string) error {
	return dc.RegisterDriver(networkType, driver(networkType), driverapi.Capability{DataScope: datastore.LocalScope, ConnectivityScope: connectivity})
}

// BuiltIn returns the error that the legacy Init function of a built-in driver reports. The error refers cluster
// managers to a replacement package. The "instead" parameter is that package's path, relative to drivers/.
func BuiltIn(networkType, instead string) error {
	return types.NotImplementedErrorf("register network driver %q: controllers have it built in, and no other program can use it; "+
		"make networks with libnetwork.New, and register package drivers/%s for a cluster manager", networkType, instead)
}

// New returns a placeholder driver for a network type. Its network and endpoint operations all return a
// types.NotImplementedError.
func New(networkType string) driverapi.Driver { return driver(networkType) }

// driver implements driverapi.Driver; its value is the type of network.
type driver string

func (d driver) refuse(what string) error {
	return types.NotImplementedErrorf("network type %q: %s: is the business of each host's controller; see libnetwork.New", string(d), what)
}

func (d driver) Type() string { return string(d) }

func (driver) IsBuiltIn() bool { return true }

func (d driver) NetworkAllocate(string, map[string]string, []driverapi.IPAMData, []driverapi.IPAMData) (map[string]string, error) {
	return nil, d.refuse("allocate network")
}

func (d driver) NetworkFree(string) error { return d.refuse("free network") }

func (d driver) CreateNetwork(string, map[string]interface{}, driverapi.NetworkInfo, []driverapi.IPAMData, []driverapi.IPAMData) error {
	return d.refuse("create network")
}

func (d driver) DeleteNetwork(string) error { return d.refuse("delete network") }

func (d driver) CreateEndpoint(string, string, driverapi.InterfaceInfo, map[string]interface{}) error {
	return d.refuse("create endpoint")
}

func (d driver) DeleteEndpoint(string, string) error { return d.refuse("delete endpoint") }

func (d driver) EndpointOperInfo(string, string) (map[string]interface{}, error) {
	return nil, d.refuse("inspect endpoint")
}

func (d driver) Join(string, string, string, driverapi.JoinInfo, map[string]interface{}) error {
	return d.refuse("join")
}

func (d driver) Leave(string, string) error { return d.refuse("leave") }

func (d driver) ProgramExternalConnectivity(string, string, map[string]interface{}) error {
	return d.refuse("publish ports")
}

func (d driver) RevokeExternalConnectivity(string, string) error { return d.refuse("unpublish ports") }

// EventNotify does nothing, because the driver subscribes to no table.
func (driver) EventNotify(driverapi.EventType, string, string, string, []byte) {}

// DecodeTableEntry has nothing to decode, as the driver has no table.
func (driver) DecodeTableEntry(string, string, []byte) (string, map[string]string) { return "", nil }

func (d driver) DiscoverNew(discoverapi.DiscoveryType, interface{}) error {
	return d.refuse("take news of the cluster")
}

func (d driver) DiscoverDelete(discoverapi.DiscoveryType, interface{}) error {
	return d.refuse("take news of the cluster")
}

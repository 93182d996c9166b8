// Package drvregistry is a registry of network and IPAM drivers by name. It exists for users of the legacy libnetwork
// API, such as cluster managers, which allocate networks but do not create them. A controller has its own drivers.
package drvregistry

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/docker/libnetwork/config"
	"github.com/docker/libnetwork/driverapi"
	"github.com/docker/libnetwork/ipamapi"
	"github.com/docker/libnetwork/types"
)

type driverData struct {
	driver     driverapi.Driver
	capability driverapi.Capability
}

type ipamData struct {
	driver        ipamapi.Ipam
	capability    *ipamapi.Capability
	local, global string // the driver's default address spaces for local and global networks
}

// DrvRegistry holds network and IPAM drivers by name. It is safe for concurrent use. Create one with New.
type DrvRegistry struct {
	// Mutex guards the maps. The methods lock it themselves.
	sync.Mutex
	drivers map[string]driverData
	ipams   map[string]ipamData

	onDriver DriverNotifyFunc
	onIPAM   IPAMNotifyFunc
	getter   config.PluginGetter
}

// InitFunc registers a driver with the registry dc. The packages under drivers export one named Init.
type InitFunc func(dc driverapi.DriverCallback, config map[string]interface{}) error

// IPAMWalkFunc is called for each IPAM driver. Returning true ends the walk.
type IPAMWalkFunc func(name string, driver ipamapi.Ipam, cap *ipamapi.Capability) bool

// DriverWalkFunc is called for a driver; true ends the walk.
type DriverWalkFunc func(name string, driver driverapi.Driver, capability driverapi.Capability) bool

// IPAMNotifyFunc is called before an IPAM driver is registered. An error aborts the registration.
type IPAMNotifyFunc func(name string, driver ipamapi.Ipam, cap *ipamapi.Capability) error

// DriverNotifyFunc is called before a network driver is registered. An error aborts the registration.
type DriverNotifyFunc func(name string, driver driverapi.Driver, capability driverapi.Capability) error

// New returns an empty registry. The callbacks and the plugin getter may be nil. The registry persists nothing, so the
// legacy store arguments lDs and gDs are ignored.
func New(lDs, gDs interface{}, dfn DriverNotifyFunc, ifn IPAMNotifyFunc, pg config.PluginGetter) (*DrvRegistry, error) {
	return &DrvRegistry{
		drivers: make(map[string]driverData), ipams: make(map[string]ipamData),
		onDriver: dfn, onIPAM: ifn, getter: pg,
	}, nil
}

// AddDriver calls fn to register a driver with the given options. ntype is used only in error messages.
func (r *DrvRegistry) AddDriver(ntype string, fn InitFunc, config map[string]interface{}) error {
	if err := fn(r, config); err != nil {
		return fmt.Errorf("add network driver %q: %w", ntype, err)
	}
	return nil
}

// WalkIPAMs calls ifn for each IPAM driver, in name order.
func (r *DrvRegistry) WalkIPAMs(ifn IPAMWalkFunc) {
	r.Lock()
	all := maps.Clone(r.ipams)
	r.Unlock()
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if ifn(name, all[name].driver, all[name].capability) {
			return
		}
	}
}

// WalkDrivers calls dfn for each network driver, in name order.
func (r *DrvRegistry) WalkDrivers(dfn DriverWalkFunc) {
	r.Lock()
	all := maps.Clone(r.drivers)
	r.Unlock()
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if dfn(name, all[name].driver, all[name].capability) {
			return
		}
	}
}

// Driver returns the named network driver and its capability. Both results are nil if no such driver is registered.
func (r *DrvRegistry) Driver(name string) (driverapi.Driver, *driverapi.Capability) {
	r.Lock()
	defer r.Unlock()
	d, ok := r.drivers[name]
	if !ok {
		return nil, nil
	}
	return d.driver, &d.capability
}

// IPAM returns the named IPAM driver and its capability. Both results are nil if no such driver is registered.
func (r *DrvRegistry) IPAM(name string) (ipamapi.Ipam, *ipamapi.Capability) {
	r.Lock()
	defer r.Unlock()
	i := r.ipams[name]
	return i.driver, i.capability
}

// IPAMDefaultAddressSpaces returns an IPAM driver's default address spaces for local and global networks. An unknown
// driver returns a types.NotFoundError.
func (r *DrvRegistry) IPAMDefaultAddressSpaces(name string) (local, global string, err error) {
	r.Lock()
	defer r.Unlock()
	i, ok := r.ipams[name]
	if !ok {
		return "", "", types.NotFoundErrorf("address manager %q: is not registered", name)
	}
	return i.local, i.global, nil
}

// GetPluginGetter implements driverapi.DriverCallback and ipamapi.Callback.
func (r *DrvRegistry) GetPluginGetter() config.PluginGetter { return r.getter }

// RegisterDriver implements driverapi.DriverCallback. A plugin may replace an earlier one with the same name, as
// happens when it restarts.
func (r *DrvRegistry) RegisterDriver(ntype string, driver driverapi.Driver, capability driverapi.Capability) error {
	if strings.TrimSpace(ntype) == "" {
		return errors.New("register network driver: it has no name")
	}
	r.Lock()
	known, exists := r.drivers[ntype]
	r.Unlock()
	if exists && known.driver.IsBuiltIn() {
		return driverapi.ErrActiveRegistration(ntype)
	}
	if r.onDriver != nil {
		if err := r.onDriver(ntype, driver, capability); err != nil {
			return err
		}
	}
	r.Lock()
	defer r.Unlock()
	if known, exists := r.drivers[ntype]; exists && known.driver.IsBuiltIn() {
		return driverapi.ErrActiveRegistration(ntype) // another goroutine has registered a built-in driver since the first check
	}
	r.drivers[ntype] = driverData{driver, capability}
	return nil
}

// RegisterIpamDriver implements ipamapi.Callback, for an IPAM driver without special capabilities.
func (r *DrvRegistry) RegisterIpamDriver(name string, driver ipamapi.Ipam) error {
	return r.RegisterIpamDriverWithCapabilities(name, driver, &ipamapi.Capability{})
}

// RegisterIpamDriverWithCapabilities implements ipamapi.Callback. It adds an IPAM driver to the registry. The driver
// may replace a plugin with the same name, but not a built-in driver.
func (r *DrvRegistry) RegisterIpamDriverWithCapabilities(name string, driver ipamapi.Ipam, caps *ipamapi.Capability) error {
	if strings.TrimSpace(name) == "" {
		return errors.New("register address manager: it has no name")
	}
	r.Lock()
	known, exists := r.ipams[name]
	r.Unlock()
	if exists && known.driver.IsBuiltIn() {
		return types.ForbiddenErrorf("register address manager %q: there is one of this name already", name)
	}
	local, global, err := driver.GetDefaultAddressSpaces()
	if err != nil {
		return fmt.Errorf("register address manager %q: %w", name, err)
	}
	if r.onIPAM != nil {
		if err := r.onIPAM(name, driver, caps); err != nil {
			return err
		}
	}
	r.Lock()
	defer r.Unlock()
	r.ipams[name] = ipamData{driver, caps, local, global}
	return nil
}

// Package remote registers the network plugins found by a plugin getter as drivers in a registry. It exists for
// compatibility with the legacy libnetwork API; a controller discovers its plugins itself.
package remote

import (
	"fmt"
	"log/slog"

	"github.com/docker/libnetwork/config"
	"github.com/docker/libnetwork/datastore"
	"github.com/docker/libnetwork/driverapi"
	"github.com/docker/libnetwork/drivers/remote/api"
	"github.com/docker/libnetwork/types"
)

// Init registers a driver with dc for each network plugin that dc's plugin getter finds, now or later. It does nothing
// if dc has no plugin getter. Registration failures are logged. The options parameter is ignored.
func Init(dc driverapi.DriverCallback, options map[string]interface{}) error {
	getter := dc.GetPluginGetter()
	if getter == nil {
		return nil
	}
	register := func(name string, client config.PluginClient) {
		if err := register(dc, name, client); err != nil {
			slog.Error("register network plugin", "plugin", name, "error", err)
		}
	}
	getter.Handle(driverapi.NetworkPluginEndpointType, register)
	found, err := running(getter)
	if err != nil {
		return fmt.Errorf("find network plugins: %w", err)
	}
	for _, plugin := range found {
		register(plugin.Name(), plugin.Client())
	}
	return nil
}

// running returns the running network plugins. With Docker's plugin getter, it returns only the plugins that Docker
// manages. Docker's GetAllByCap would also find unmanaged plugins by their socket files, and would wait for each one
// that does not answer. Docker registers unmanaged plugins on first use anyway.
func running(getter config.PluginGetter) ([]config.Plugin, error) {
	type manager interface {
		GetAllManagedPluginsByCap(capability string) []config.Plugin
	}
	if engine, ok := getter.(manager); ok {
		return engine.GetAllManagedPluginsByCap(driverapi.NetworkPluginEndpointType), nil
	}
	return getter.GetAllByCap(driverapi.NetworkPluginEndpointType)
}

// caller is the interface for calling a plugin. It matches config.PluginClient.
type caller interface {
	Call(method string, args, ret interface{}) error
}

func register(dc driverapi.DriverCallback, name string, client caller) error {
	d := &driver{name: name, client: client}
	var answer api.GetCapabilityResponse
	if err := d.call("GetCapabilities", nil, &answer); err != nil {
		return err
	}
	if answer.ConnectivityScope == "" {
		answer.ConnectivityScope = answer.Scope
	}
	for _, scope := range []string{answer.Scope, answer.ConnectivityScope} {
		if scope != datastore.LocalScope && scope != datastore.GlobalScope {
			return types.BadRequestErrorf("the plugin's answer: scope %q: must be %q or %q", scope, datastore.LocalScope, datastore.GlobalScope)
		}
	}
	return dc.RegisterDriver(name, d, driverapi.Capability{DataScope: answer.Scope, ConnectivityScope: answer.ConnectivityScope})
}

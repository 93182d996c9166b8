package engine

import (
	"fmt"
	"maps"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/plugin"
	"github.com/docker/libnetwork/internal/util/netconfig"
)

// checkDefaultOptions validates Config.DefaultNetworkOptions, so that a mistake shows before the first network is created.
func (c *Config) checkDefaultOptions(drivers map[string]cnm.Driver) error {
	for _, name := range slices.Sorted(maps.Keys(c.DefaultNetworkOptions)) {
		if err := checkDriverDefaults(name, drivers[name], c.DefaultNetworkOptions[name]); err != nil {
			return cnm.Wrap(fmt.Sprintf("default network options of driver %q", name), err)
		}
		if drivers[name] == nil {
			c.Log.Warn("default network options: no built-in driver has this name, so they apply only to a plugin", "driver", name)
		}
	}
	return nil
}

// checkDriverDefaults tries default options on a network that is never created. The driver is nil for a plugin.
func checkDriverDefaults(name string, driver cnm.Driver, options map[string]string) error {
	if !plugin.ValidName(name) {
		return invalid("is not the name of a driver")
	}

	n := &Network{ID: "defaults", Driver: name, EnableIPv4: true}
	for key, value := range options {
		if err := n.SetOption(key, value); err != nil {
			return err
		}
		// SetOption stores some keys in other fields of the network than Options.
		if _, isDriverOption := n.Options[key]; !isDriverOption {
			return invalid("option %q: is not a driver option; set it for each network", key)
		}
	}
	if _, err := netconfig.ParseRoutes(options[cnm.OptRoutes]); err != nil {
		return err
	}
	if driver == nil {
		return nil
	}

	plan, err := driver.Plan(n)
	switch {
	case err != nil:
		return err
	case plan.NoAddresses: // the host and null drivers
		return invalid("the driver has no options")
	case plan.Tunnel && !plan.Encrypted && netconfig.HasOption(n, cnm.OptEncrypted):
		return invalid("option %q: a default cannot turn encryption off; do that for each network", cnm.OptEncrypted)
	case plan.Tunnel: // Plan has checked all options, and Network would need a cluster
		return nil
	}

	// The other options are checked when the driver describes the network. An empty host record will do for that.
	_, err = driver.Network(&cnm.Self{}, n)
	return err
}

// addDefaultOptions adds the driver's default options to n, a requested network. If a network of that name exists, n
// gets the defaults with which that network was created instead. A declaration then still matches the network after the
// configured defaults have changed, or on another host.
func (e *Engine) addDefaultOptions(n *Network) {
	// A swarm's (Dynamic) network must be the same on all hosts. A config-only network is just a template: the networks
	// that are created from it get the defaults.
	if n.Dynamic || n.ConfigOnly {
		return
	}

	defaults := e.Config.DefaultNetworkOptions[n.Driver]
	if existing := e.View().NetworkByName(n.Name); existing != nil && existing.Driver == n.Driver {
		_, defaults = netconfig.SplitOptions(existing)
	}
	netconfig.AddDefaults(n, defaults)
}

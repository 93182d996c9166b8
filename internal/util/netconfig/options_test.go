package netconfig

import (
	"net/netip"
	"reflect"
	"testing"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/drivers/bridge"
	"github.com/docker/libnetwork/internal/drivers/ipvlan"
	"github.com/docker/libnetwork/internal/drivers/macvlan"
	"github.com/docker/libnetwork/internal/drivers/overlay"
	"github.com/docker/libnetwork/internal/netstate"
)

// kernelState returns what a driver makes of a network with one container.
func kernelState(driver cnm.Driver, n *cnm.Network) ([]netstate.Part, error) {
	self := new(cnm.Self)
	self.Address = netip.MustParseAddr("192.0.2.1")
	parts, err := driver.Network(self, n)
	if err != nil {
		return nil, err
	}

	ep := &cnm.Endpoint{ID: "e", Interface: "eth0", MAC: netstate.MAC{2}, IPv4: netip.MustParsePrefix("10.0.0.2/24")}
	attached, err := driver.Attach(self, n, ep, &cnm.Sandbox{Namespace: cnm.Namespace{Path: "/ns"}})
	parts = append(parts, attached...)
	for _, part := range parts {
		for i := range part.Links {
			if part.Links[i].MTU == 0 {
				part.Links[i].MTU = netstate.DefaultMTU
			}
		}
	}
	return parts, err
}

func newNetwork(driver string) *cnm.Network {
	return &cnm.Network{ID: "n", Driver: driver, EnableIPv4: true, Subnets4: []cnm.Subnet{
		{Pool: cnm.Pool{Prefix: netip.MustParsePrefix("10.0.0.0/24")}, Gateway: netip.MustParsePrefix("10.0.0.1/24")},
	}}
}

func TestDefaultsAreTheDrivers(t *testing.T) {
	for name, driver := range map[string]cnm.Driver{
		"bridge": bridge.New(bridge.Config{}), "macvlan": macvlan.New(), "ipvlan": ipvlan.New(), "overlay": &overlay.Driver{},
	} {
		n := newNetwork(name)
		want, err := kernelState(driver, n)
		if err != nil {
			t.Fatal(err)
		}

		for _, o := range optionsOf(n) {
			for _, key := range []string{o.name, o.alias} {
				if key == "" || o.defaultValue == "" {
					continue
				}
				n.Options = map[string]string{key: o.defaultValue}
				if got, err := kernelState(driver, n); err != nil || !reflect.DeepEqual(got, want) {
					t.Errorf("%s: %s=%s is not the default (error: %v)", name, key, o.defaultValue, err)
				}
			}
		}
	}
}

package controller_test

import (
	"errors"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/docker/libnetwork"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/netlabel"
	"github.com/docker/libnetwork/test/fixture"
	"github.com/docker/libnetwork/types"
)

// Networks of settings have nothing in the kernel, and stay as long as others have their settings.
func TestConfigOnlyNetworks(t *testing.T) {
	s := fixture.NewScratch(t)
	c := s.Open(t)
	pools := libnetwork.NetworkOptionIpam("", "", []*libnetwork.IpamConf{{PreferredPool: "10.9.0.0/24", Gateway: "10.9.0.9"}}, nil, nil)
	only := libnetwork.NetworkOptionConfigOnly()
	options := libnetwork.NetworkOptionDriverOpts(map[string]string{"com.docker.network.driver.mtu": "1300"})
	settings := fixture.Must[libnetwork.Network](t)(c.NewNetwork("bridge", "settings", "", only, pools, options, libnetwork.NetworkOptionLabels(map[string]string{"a": "1", "b": "1"})))
	fixture.Must[libnetwork.Network](t)(c.NewNetwork("bridge", "more", "", only))
	if settings.Type() != "null" || !settings.Info().ConfigOnly() {
		t.Errorf("type %q, config only %t", settings.Type(), settings.Info().ConfigOnly())
	}
	from := libnetwork.NetworkOptionConfigFrom("settings")
	for name, test := range map[string]struct {
		options []libnetwork.NetworkOption
		kind    cnm.Kind
	}{
		"of a network that is not there":  {[]libnetwork.NetworkOption{libnetwork.NetworkOptionConfigFrom("absent")}, cnm.NotFound},
		"with a subnet of its own":        {[]libnetwork.NetworkOption{from, pools}, cnm.Invalid},
		"with options of its own":         {[]libnetwork.NetworkOption{from, options}, cnm.Invalid},
		"for settings":                    {[]libnetwork.NetworkOption{from, only}, cnm.Forbidden},
		"settings of an internal network": {[]libnetwork.NetworkOption{only, libnetwork.NetworkOptionInternalNetwork()}, cnm.Forbidden},
	} {
		if _, err := c.NewNetwork("bridge", "x", "", test.options...); !errors.Is(err, test.kind) {
			t.Errorf("settings %s: %v", name, err)
		}
	}
	web := fixture.Must[libnetwork.Network](t)(c.NewNetwork("bridge", "web", "", from, libnetwork.NetworkOptionLabels(map[string]string{"b": "2"})))
	if _, err := c.NewNetwork("bridge", "x", "", libnetwork.NetworkOptionConfigFrom("web")); !errors.Is(err, cnm.Invalid) {
		t.Errorf("settings of a network of its own: %v", err)
	}
	c.Stop()
	c = s.Open(t) // the settings are in use after a restart, too
	web = fixture.Must[libnetwork.Network](t)(c.NetworkByID(web.ID()))
	if labels, info := web.Info().Labels(), fixture.Must[libnetwork.Endpoint](t)(web.CreateEndpoint("a")).Info(); labels["a"] != "1" || labels["b"] != "2" ||
		web.Info().ConfigFrom() != "settings" || info.Iface().Address().String() != "10.9.0.1/24" {
		t.Errorf("labels %v, from %q, address %s", labels, web.Info().ConfigFrom(), info.Iface().Address())
	}
	settings = fixture.Must[libnetwork.Network](t)(c.NetworkByID(settings.ID()))
	if _, err := settings.CreateEndpoint("a"); !errors.Is(err, cnm.Forbidden) {
		t.Errorf("endpoint in a network of settings: %v", err)
	}
	if err := settings.Delete(); !errors.Is(err, cnm.Forbidden) || !strings.Contains(err.Error(), "web") {
		t.Errorf("delete settings that are in use: %v", err)
	}
	fixture.OK(t, fixture.Must[libnetwork.Endpoint](t)(web.EndpointByName("a")).Delete(false))
	fixture.OK(t, web.Delete())
	fixture.OK(t, settings.Delete())
}

// An endpoint's IPv6 address ends with its MAC address, unless the user chose another.
func TestDeferIPv6Alloc(t *testing.T) {
	c := fixture.NewScratch(t).Open(t)
	for pool, derived := range map[string]bool{"fd00:1::/64": true, "fd00:2::/80": true, "fd00:3::/96": false} {
		n := fixture.Must[libnetwork.Network](t)(c.NewNetwork("bridge", pool, "", libnetwork.NetworkOptionEnableIPv6(true), libnetwork.NetworkOptionDeferIPv6Alloc(true),
			libnetwork.NetworkOptionIpam("", "", nil, []*libnetwork.IpamConf{{PreferredPool: pool}}, nil)))
		iface := fixture.Must[libnetwork.Endpoint](t)(n.CreateEndpoint("a")).Info().Iface()
		if ends := strings.HasSuffix(string(iface.AddressIPv6().IP), string(iface.MacAddress())); ends != derived {
			t.Errorf("%s: address %s, MAC address %s", pool, iface.AddressIPv6(), iface.MacAddress())
		}
		want := netip.MustParsePrefix(pool).Addr().Next().Next().Next()
		chosen := fixture.Must[libnetwork.Endpoint](t)(n.CreateEndpoint("b", libnetwork.CreateOptionIpam(nil, want.AsSlice(), nil, nil)))
		if got := chosen.Info().Iface().AddressIPv6().IP.String(); got != want.String() {
			t.Errorf("%s: address %s, want the chosen one, %s", pool, got, want)
		}
	}
}

// Engines give the ports of a container to its sandbox and to its first endpoint.
func TestSamePortTwice(t *testing.T) {
	c := fixture.NewScratch(t).Open(t)
	n := fixture.Must[libnetwork.Network](t)(c.NewNetwork("bridge", "web", ""))
	ports := []types.PortBinding{fixture.TCP(80, 8080), {Proto: types.TCP, Port: 81}}
	exposed := []types.TransportPort{{Proto: types.TCP, Port: 80}, {Proto: types.TCP, Port: 82}}
	ep := fixture.Must[libnetwork.Endpoint](t)(n.CreateEndpoint("a", libnetwork.CreateOptionPortMapping(ports), libnetwork.CreateOptionExposedPorts(exposed)))
	sb := fixture.Must[libnetwork.Sandbox](t)(c.NewSandbox("a", libnetwork.OptionPortMapping(ports), libnetwork.OptionExposedPorts(exposed)))
	fixture.OK(t, ep.Join(sb))
	info := fixture.Must[map[string]interface{}](t)(ep.DriverInfo())
	var hosts []uint16
	for _, b := range info[netlabel.PortMap].([]types.PortBinding) { //nolint:errcheck // it is what the label stands for
		if b.HostIP.To4() != nil {
			hosts = append(hosts, b.Port)
		}
	}
	if !slices.Equal(hosts, []uint16{80, 81}) || len(info[netlabel.ExposedPorts].([]types.TransportPort)) != 2 { //nolint:errcheck // as above
		t.Errorf("the endpoint has %v", info)
	}
	fixture.OK(t, ep.Leave(sb))
	fixture.OK(t, ep.Join(sb))
	fixture.OK(t, sb.Delete())
}

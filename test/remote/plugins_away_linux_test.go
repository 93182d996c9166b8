package remote_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork"
	"github.com/docker/libnetwork/config"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/test/fixture"
)

// A container can be removed while its plugin is away. The plugin is called when it is
// back, by the controller that runs then.
func TestPluginIsCalledLater(t *testing.T) {
	s := fixture.NewScratch(t)
	m := fixture.NewMaker(t, s)
	m.JoinAnswer = `{"InterfaceName":{"SrcName":%q,"DstPrefix":"eth"},"DisableGatewayService":true}`
	c := s.Open(t, m.Option())
	n := fixture.Must[libnetwork.Network](t)(c.NewNetwork("maker", "web", ""))
	sb := fixture.Must[libnetwork.Sandbox](t)(c.NewSandbox("one"))
	fixture.OK(t, fixture.Must[libnetwork.Endpoint](t)(n.CreateEndpoint("one")).Join(sb))
	m.Stop()
	fixture.OK(t, sb.Delete())
	if err := n.Delete(); !errors.Is(err, cnm.Unavailable) {
		t.Errorf("deleting a network of a plugin that is away: %v", err)
	}
	m.Called()
	c.Stop()
	c = s.Open(t, m.Option())
	m.Start()
	fixture.Eventually(t, "calls for the endpoint's end", func() bool { return len(fixture.Messages(c)) == 0 })
	m.Want("Leave", "DeleteEndpoint")
	fixture.OK(t, fixture.Must[libnetwork.Network](t)(c.NetworkByName("web")).Delete())
	m.Want("DeleteNetwork")
	s.WantEmpty(t)
}

// Containers of a plugin have ended while no controller ran, and the plugin is gone: the next controller does not wait for it.
func TestStartWithoutPlugin(t *testing.T) {
	s := fixture.NewScratch(t)
	m := fixture.NewMaker(t, s)
	m.Answer("IpamDriver.GetCapabilities", `{}`)
	m.GivesAddresses()
	c := s.Open(t, m.Option())
	n := fixture.Must[libnetwork.Network](t)(c.NewNetwork("maker", "web", "", libnetwork.NetworkOptionIpam("maker", "", nil, nil, nil)))
	for _, name := range []string{"one", "two", "three"} {
		sb := fixture.Must[libnetwork.Sandbox](t)(c.NewSandbox(name))
		fixture.OK(t, fixture.Must[libnetwork.Endpoint](t)(n.CreateEndpoint(name)).Join(sb))
	}
	c.Stop()
	m.Stop()
	const retryFor = time.Minute
	began := time.Now()
	c = s.Open(t, config.OptionActiveSandboxes(map[string]any{"": nil}),
		config.OptionPlugins(config.PluginsCfg{SocketFolders: []string{m.Folder}, SpecFolders: []string{m.Folder}, RetryFor: retryFor}))
	if took := time.Since(began); took >= retryFor || len(c.Sandboxes()) > 0 {
		t.Errorf("the start took %v, and left %d sandboxes", took, len(c.Sandboxes()))
	}
	m.Called()
	m.Start()
	fixture.Eventually(t, "calls for the ends of endpoints", func() bool { return len(fixture.Messages(c)) == 0 })
	if calls := strings.Join(m.Called(), " "); strings.Count(calls, ".Leave") != 3 || strings.Count(calls, ".DeleteEndpoint") != 3 {
		t.Errorf("the calls are %s", calls)
	}
	fixture.OK(t, fixture.Must[libnetwork.Network](t)(c.NetworkByName("web")).Delete())
}

// A plugin that has returned may refuse a new endpoint or address while it has the old one, so it must not get the queued
// calls only at their next retry.
func TestPluginGetsDeletionsFirst(t *testing.T) {
	for name, test := range map[string]struct {
		options []libnetwork.NetworkOption
		first   []string
		then    string
	}{
		"network plugin": {first: []string{"NetworkDriver.Leave", "NetworkDriver.DeleteEndpoint"}, then: "NetworkDriver.CreateEndpoint"},
		"IPAM plugin": {
			options: []libnetwork.NetworkOption{libnetwork.NetworkOptionIpam("maker", "", nil, nil, nil)},
			first:   []string{"IpamDriver.ReleaseAddress"}, then: "IpamDriver.RequestAddress",
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := fixture.NewScratch(t)
			m := fixture.NewMaker(t, s)
			m.JoinAnswer = `{"InterfaceName":{"SrcName":%q,"DstPrefix":"eth"},"DisableGatewayService":true}`
			m.Answer("IpamDriver.GetCapabilities", `{}`)
			m.GivesAddresses()

			c := s.Open(t, m.Option())
			n := fixture.Must[libnetwork.Network](t)(c.NewNetwork("maker", "web", "", test.options...))
			sb := fixture.Must[libnetwork.Sandbox](t)(c.NewSandbox("old"))
			fixture.OK(t, fixture.Must[libnetwork.Endpoint](t)(n.CreateEndpoint("old")).Join(sb))

			m.Stop()
			fixture.OK(t, sb.Delete())
			if _, err := n.CreateEndpoint("new"); err == nil {
				t.Error("an endpoint was created while the plugin was away")
			}

			m.Called()
			m.Start()
			fixture.Must[libnetwork.Endpoint](t)(n.CreateEndpoint("new"))

			calls := m.Called()
			before := calls[:max(0, slices.Index(calls, test.then))]
			for _, method := range test.first {
				if !slices.Contains(before, method) {
					t.Errorf("%s does not precede %s: %v", method, test.then, calls)
				}
			}
		})
	}
}

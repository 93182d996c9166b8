package remote_test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork"
	"github.com/docker/libnetwork/config"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/plugin/plugintest"
	"github.com/docker/libnetwork/test/fixture"
)

// An endpoint is no longer listed while its address is being released, so it must not be why its network cannot be deleted.
func TestNetworkIsDeletedDuringItsLastEndpointsDeletion(t *testing.T) {
	s := fixture.NewScratch(t)
	m := fixture.NewMaker(t, s)
	m.Answer("IpamDriver.GetDefaultAddressSpaces", `{"LocalDefaultAddressSpace":"L"}`)
	m.Answer("IpamDriver.RequestPool", `{"PoolID":"p/1","Pool":"10.99.0.0/24"}`)
	m.Answer("IpamDriver.ReleasePool", `{}`)
	m.Answer("IpamDriver.RequestAddress", `{"Address":"10.99.0.1/24"}`)
	c := s.Open(t, config.OptionPlugins(config.PluginsCfg{SocketFolders: []string{m.Folder}, SpecFolders: []string{m.Folder}, CallTimeout: kerneltest.Limit}))
	n := fixture.Must[libnetwork.Network](t)(c.NewNetwork("bridge", "web", "", libnetwork.NetworkOptionIpam("maker", "", nil, nil, nil)))
	m.Answer("IpamDriver.RequestAddress", `{"Address":"10.99.0.7/24"}`)
	ep := fixture.Must[libnetwork.Endpoint](t)(n.CreateEndpoint("one"))

	deleted := make(chan error, 1)
	m.Handle("IpamDriver.ReleaseAddress", func(w http.ResponseWriter, call plugintest.Call) {
		if strings.Contains(call.Body, "10.99.0.7") {
			if left := n.Endpoints(); len(left) > 0 {
				t.Errorf("the network still lists %d endpoints", len(left))
			}
			go func() { deleted <- n.Delete() }()
			<-time.After(300 * time.Millisecond) // a slow plugin
		}
		_, _ = w.Write([]byte(`{}`))
	})
	fixture.OK(t, ep.Delete(false))
	fixture.OK(t, <-deleted)
}

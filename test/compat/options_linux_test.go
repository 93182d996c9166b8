package compat

import (
	"errors"
	"fmt"
	"net"
	"sort"
	"strings"
	"testing"

	"github.com/docker/libnetwork"
	"github.com/docker/libnetwork/config"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/ipamutils"
	"github.com/docker/libnetwork/types"
)

func TestSandboxWalkersAndLabels(t *testing.T) {
	c := newController(t)
	first := must(c.NewSandbox("first"))
	second := must(c.NewSandbox("second", libnetwork.OptionGeneric(map[string]any{"a": "1"}), libnetwork.OptionGeneric(map[string]any{"b": 2})))
	if got := fmt.Sprint(second.Labels()); got != "map[a:1 b:2]" {
		t.Errorf("labels %s, want those of both options", got)
	}
	for _, test := range []struct {
		id, key string
		want    libnetwork.Sandbox
	}{{"first", first.Key(), first}, {"second", second.Key(), second}, {"missing", "/missing", nil}} {
		var byID, byKey libnetwork.Sandbox
		c.WalkSandboxes(libnetwork.SandboxContainerWalker(&byID, test.id))
		c.WalkSandboxes(libnetwork.SandboxKeyWalker(&byKey, test.key))
		if byID != test.want || byKey != test.want {
			t.Errorf("%s: found %v by container and %v by key", test.id, byID, byKey)
		}
	}
}

func TestEndpointOptions(t *testing.T) {
	c := newController(t, config.OptionDefaultAddressPoolConfig([]*ipamutils.NetworkToSplit{nil, {Base: "10.65.0.0/16", Size: 26}}))
	n, client, server := must(c.NewNetwork("bridge", "front", "")), must(c.NewSandbox("client")), must(c.NewSandbox("server"))
	hidden := must(n.CreateEndpoint("hidden", libnetwork.CreateOptionAnonymous(), libnetwork.CreateOptionMACFromIP(),
		libnetwork.CreateOptionLabels(map[string]string{"app": "db"})))
	check(t, errors.Join(hidden.Join(server), must(n.CreateEndpoint("named")).Join(client)))

	if got := hidden.Info().Iface().Address().String(); got != "10.65.0.2/26" {
		t.Errorf("address %s, want 10.65.0.2/26 of the default pool", got)
	}
	check(t, kerneltest.Do(server.Key(), func() error {
		link, err := net.InterfaceByName("eth0")
		if err == nil && link.HardwareAddr.String() != "02:42:0a:41:00:02" {
			t.Errorf("MAC address %s, want 02:42 and the IP address", link.HardwareAddr)
		}
		return err
	}))
	for name, want := range map[string]int{"named": 1, "hidden": 0} {
		if got := must(c.(libnetwork.Inspector).Resolve(client.ID(), name)).Addresses; len(got) != want {
			t.Errorf("%s resolves to %v, want %d addresses", name, got, want)
		}
	}
	labels := map[string]string{}
	for _, ep := range c.(libnetwork.Inspector).Records().Endpoints {
		labels[ep.Name] = ep.Labels["app"]
	}
	if labels["hidden"] != "db" || labels["named"] != "" {
		t.Errorf("the endpoints' labels are %v", labels)
	}
}

func TestLoadBalancerOptionsAreRefused(t *testing.T) {
	c := newController(t)
	n := must(c.NewNetwork("bridge", "front", ""))
	_, endpoint := n.CreateEndpoint("lb", libnetwork.CreateOptionLoadBalancer())
	_, balancer := c.NewSandbox("lb", libnetwork.OptionLoadBalancer(n.ID()))
	_, ingress := c.NewSandbox("ingress", libnetwork.OptionIngress())
	for option, err := range map[string]error{"CreateOptionLoadBalancer": endpoint, "OptionLoadBalancer": balancer, "OptionIngress": ingress} {
		if !errors.As(err, new(types.NotImplementedError)) {
			t.Errorf("%s: got %v, want a NotImplementedError", option, err)
		}
	}
	if len(n.Endpoints()) > 0 || len(c.Sandboxes()) > 0 {
		t.Errorf("left %v and %v", n.Endpoints(), c.Sandboxes())
	}
}

func TestControlPlaneMTU(t *testing.T) {
	if got := newController(t, config.OptionNetworkControlPlaneMTU(1400)).Config().Daemon.NetworkControlPlaneMTU; got != 1400 {
		t.Errorf("the controller has %d, want 1400", got)
	}
	for _, mtu := range []int{-1, 65001} {
		err := config.ParseConfigOptions(config.OptionNetworkControlPlaneMTU(mtu)).Validate()
		if !errors.Is(err, engine.Invalid) || !strings.Contains(err.Error(), fmt.Sprint(mtu)) {
			t.Errorf("%d: got %v, want a refusal that names it", mtu, err)
		}
	}
}

func Example_keysByTime() {
	keys := []*types.EncryptionKey{{LamportTime: 7}, {LamportTime: 2}, {LamportTime: 5}}
	sort.Sort(libnetwork.ByTime(keys))
	fmt.Println(keys[0].LamportTime, keys[1].LamportTime, keys[2].LamportTime)
	// Output: 2 5 7
}

func Example_invalidConfigFile() {
	fmt.Println(libnetwork.ErrInvalidConfigFile("libnetwork.toml").Error())
	// Output: configuration file "libnetwork.toml": cannot be read
}

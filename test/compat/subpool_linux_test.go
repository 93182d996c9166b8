package compat

import (
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/docker/libnetwork"
	"github.com/docker/libnetwork/api"
	"github.com/docker/libnetwork/client"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/engine"
)

func TestSubPoolWithHostBits(t *testing.T) {
	v4 := &libnetwork.IpamConf{PreferredPool: "10.64.0.0/24", SubPool: "10.64.0.70/26"}
	v6 := &libnetwork.IpamConf{PreferredPool: "fd64::/64", SubPool: "fd64::1:5/112"}
	check(t, errors.Join(v4.Validate(), v6.Validate()))
	c := newController(t)
	call := callHandler(api.NewHTTPHandler(c))

	for way, create := range map[string]func(){
		"library": func() {
			must(c.NewNetwork("bridge", "n", "", libnetwork.NetworkOptionEnableIPv6(true),
				libnetwork.NetworkOptionIpam("default", "", []*libnetwork.IpamConf{v4}, []*libnetwork.IpamConf{v6}, nil)))
		},
		"REST": func() {
			body, _, status, err := call(http.MethodPost, "/networks", httpapi.NetworkCreate{
				Name: "n", NetworkType: "bridge", EnableIPv6: true,
				IPv4Conf: []httpapi.IPAMConfig{{PreferredPool: v4.PreferredPool, SubPool: v4.SubPool}},
				IPv6Conf: []httpapi.IPAMConfig{{PreferredPool: v6.PreferredPool, SubPool: v6.SubPool}},
			}, nil)
			if err != nil || status != http.StatusCreated {
				t.Fatalf("status %d, %v: %s", status, err, must(io.ReadAll(body)))
			}
		},
		"NetworkCli": func() { // It has no flag for an IPv6 range.
			cli := client.NewNetworkCli(io.Discard, io.Discard, call)
			check(t, cli.Cmd("tool", strings.Fields("network create -d bridge --subnet 10.64.0.0/24 --ip-range 10.64.0.70/26 n")...))
		},
	} {
		create()
		n := must(c.NetworkByName("n"))
		ep := must(n.CreateEndpoint("e"))
		// The gateway takes the first address of the range.
		if got := ep.Info().Iface().Address().String(); got != "10.64.0.65/24" {
			t.Errorf("%s: the endpoint has %s, want 10.64.0.65/24", way, got)
		}
		if got := ep.Info().Iface().AddressIPv6().String(); way != "NetworkCli" && got != "fd64::1:1/64" {
			t.Errorf("%s: the endpoint has %s, want fd64::1:1/64", way, got)
		}
		check(t, errors.Join(ep.Delete(false), n.Delete()))
	}

	for _, outside := range []string{"10.64.1.70/26", "10.64.0.70/16"} {
		if err := (&libnetwork.IpamConf{PreferredPool: v4.PreferredPool, SubPool: outside}).Validate(); !errors.Is(err, engine.Invalid) {
			t.Errorf("range %s: got %v, want a refusal", outside, err)
		}
	}
}

package remote

import (
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/docker/libnetwork/config"
	"github.com/docker/libnetwork/discoverapi"
	"github.com/docker/libnetwork/driverapi"
	"github.com/docker/libnetwork/types"
)

// plugin answers each method with a text, and keeps what it was asked.
type plugin struct {
	answers map[string]string
	calls   []string
}

func (p *plugin) Call(method string, args, ret interface{}) error {
	request, err := json.Marshal(args)
	if err != nil {
		return err
	}
	method = strings.TrimPrefix(method, "NetworkDriver.")
	p.calls = append(p.calls, method+" "+string(request))
	answer, ok := p.answers[method]
	if !ok {
		answer = "{}"
	}
	return json.Unmarshal([]byte(answer), ret)
}

// endpoint implements driverapi.InterfaceInfo, and joining driverapi.JoinInfo, as controllers of 2017 did.
type endpoint struct {
	mac    net.HardwareAddr
	v4, v6 *net.IPNet
}

func (e *endpoint) MacAddress() net.HardwareAddr { return e.mac }
func (e *endpoint) Address() *net.IPNet          { return e.v4 }
func (e *endpoint) AddressIPv6() *net.IPNet      { return e.v6 }

func (e *endpoint) SetMacAddress(mac net.HardwareAddr) error {
	if e.mac != nil {
		return types.ForbiddenErrorf("there is a MAC address")
	}
	e.mac = mac
	return nil
}

func (e *endpoint) SetIPAddress(ip *net.IPNet) error {
	to := &e.v6
	if ip.IP.To4() != nil {
		to = &e.v4
	}
	if *to != nil {
		return types.ForbiddenErrorf("there is an address")
	}
	*to = ip
	return nil
}

func (e *endpoint) String() string { return fmt.Sprint(e.mac, " ", e.v4, " ", e.v6) }

type joining struct{ said []string }

func (j *joining) say(values ...interface{}) error {
	j.said = append(j.said, strings.TrimSpace(fmt.Sprintln(values...)))
	return nil
}

func (j *joining) InterfaceName() driverapi.InterfaceNameInfo { return j }
func (j *joining) SetNames(source, prefix string) error       { return j.say("names", source, prefix) }
func (j *joining) SetGateway(ip net.IP) error                 { return j.say("gateway", ip) }
func (j *joining) SetGatewayIPv6(ip net.IP) error             { return j.say("gateway6", ip) }
func (j *joining) DisableGatewayService()                     { _ = j.say("no gateway service") }
func (j *joining) AddTableEntry(string, string, []byte) error {
	return errors.New("the protocol has no tables")
}
func (j *joining) AddStaticRoute(d *net.IPNet, k int, n net.IP) error { return j.say("route", d, k, n) }

func TestCreateEndpoint(t *testing.T) {
	given, err := types.ParseCIDR("192.0.2.7/24")
	if err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct {
		answer string
		has    *endpoint
		want   string // empty means an error, after which the endpoint is deleted
	}{
		{`{}`, &endpoint{v4: given}, " 192.0.2.7/24 <nil>"},
		{`{"Interface":{}}`, &endpoint{v4: given}, " 192.0.2.7/24 <nil>"},
		{`{"Interface":{"MacAddress":"02:42:00:00:00:07","AddressIPv6":"2001:db8::7/64"}}`, &endpoint{v4: given}, "02:42:00:00:00:07 192.0.2.7/24 2001:db8::7/64"},
		{`{"Interface":{"Address":"192.0.2.8/24"}}`, &endpoint{}, " 192.0.2.8/24 <nil>"},
		{`{"Interface":{"Address":"192.0.2.8/24"}}`, &endpoint{v4: given}, ""},
		{`{"Interface":{"Address":"192.0.2.8"}}`, &endpoint{}, ""},
		{`{"Interface":{"AddressIPv6":"x"}}`, &endpoint{}, ""},
		{`{"Interface":{"MacAddress":"x"}}`, &endpoint{}, ""},
	} {
		p := &plugin{answers: map[string]string{"CreateEndpoint": test.answer}}
		err := (&driver{name: "p", client: p}).CreateEndpoint("n", "e", test.has, nil)
		deleted := slices.Contains(p.calls, `DeleteEndpoint {"NetworkID":"n","EndpointID":"e"}`)
		if (err == nil) != (test.want != "") || deleted != (err != nil) || (err == nil && test.has.String() != test.want) {
			t.Errorf("%s: got %q, %v, deleted %t, want %q", test.answer, test.has, err, deleted, test.want)
		}
	}
	p := &plugin{answers: map[string]string{"CreateEndpoint": `{"Err":"no room"}`}}
	err = (&driver{name: "p", client: p}).CreateEndpoint("n", "e", &endpoint{v4: given}, map[string]interface{}{"a": "b"})
	if err == nil || err.Error() != `network plugin "p": CreateEndpoint: no room` || len(p.calls) != 1 ||
		p.calls[0] != `CreateEndpoint {"NetworkID":"n","EndpointID":"e","Interface":{"Address":"192.0.2.7/24","AddressIPv6":"","MacAddress":""},"Options":{"a":"b"}}` {
		t.Errorf("error %v, calls %q", err, p.calls)
	}
}

func TestJoin(t *testing.T) {
	for _, test := range []struct {
		answer string
		want   string // empty means an error, after which the plugin is told to leave
	}{
		{`{"InterfaceName":{"SrcName":"v","DstPrefix":"eth"}}`, "names v eth"},
		{
			`{"InterfaceName":{"SrcName":"v","DstPrefix":"eth"},"Gateway":"192.0.2.1","GatewayIPv6":"2001:db8::1","DisableGatewayService":true,
			"StaticRoutes":[{"Destination":"198.51.100.0/24","RouteType":0,"NextHop":"192.0.2.9"},{"Destination":"203.0.113.0/24","RouteType":1}]}`,
			"names v eth, gateway 192.0.2.1, gateway6 2001:db8::1, route 198.51.100.0/24 0 192.0.2.9, route 203.0.113.0/24 1 <nil>, no gateway service",
		},
		{`{"Gateway":"192.0.2.1/24"}`, ""}, {`{"GatewayIPv6":"x"}`, ""}, {`{"StaticRoutes":[{"Destination":"198.51.100.0"}]}`, ""},
		{`{"StaticRoutes":[{"Destination":"198.51.100.0/24","NextHop":"x"}]}`, ""},
	} {
		p, info := &plugin{answers: map[string]string{"Join": test.answer}}, &joining{}
		err := (&driver{name: "p", client: p}).Join("n", "e", "/run/ns", info, nil)
		left := slices.Contains(p.calls, `Leave {"NetworkID":"n","EndpointID":"e"}`)
		if got := strings.Join(info.said, ", "); (err == nil) != (test.want != "") || left != (err != nil) || (err == nil && got != test.want) {
			t.Errorf("%s: got %q, %v, left %t, want %q", test.answer, got, err, left, test.want)
		}
	}
}

func TestOtherMethods(t *testing.T) {
	p := &plugin{answers: map[string]string{"EndpointOperInfo": `{"Value":{"a":"b"}}`, "FreeNetwork": `{"Err":"x"}`}}
	d := &driver{name: "p", client: p}
	info, err := d.EndpointOperInfo("n", "e")
	if err != nil || info["a"] != "b" {
		t.Errorf("got %v, %v", info, err)
	}
	err = errors.Join(d.CreateNetwork("n", nil, nil, nil, nil), d.DeleteNetwork("n"), d.DeleteEndpoint("n", "e"), d.Leave("n", "e"),
		d.ProgramExternalConnectivity("n", "e", nil), d.RevokeExternalConnectivity("n", "e"),
		d.DiscoverNew(discoverapi.NodeDiscovery, discoverapi.NodeDiscoveryData{Address: "192.0.2.1"}), d.DiscoverDelete(discoverapi.NodeDiscovery, nil),
		d.DiscoverNew(discoverapi.EncryptionKeysConfig, "secret"))
	var methods []string
	for _, call := range p.calls {
		method, _, _ := strings.Cut(call, " ")
		methods = append(methods, method)
	}
	want := "EndpointOperInfo CreateNetwork DeleteNetwork DeleteEndpoint Leave ProgramExternalConnectivity RevokeExternalConnectivity DiscoverNew DiscoverDelete"
	if got := strings.Join(methods, " "); err != nil || got != want {
		t.Errorf("error %v, calls %s", err, got)
	}
	if d.NetworkFree("n") == nil {
		t.Error("an error of the plugin is none")
	}
}

var _ config.PluginClient = (*plugin)(nil)

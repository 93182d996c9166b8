package command

import (
	"cmp"
	"net/netip"
	"reflect"
	"strconv"
	"strings"
	"text/template"
	"text/template/parse"
	"time"

	"github.com/docker/libnetwork/httpapi"
)

// This file lets --format templates use Docker's and podman's field names. Each such alias is a function that takes one
// of dnet's API types, and returns a value with the nested fields that Docker has.

// dockerFields returns the functions that compute Docker's and podman's template fields from dnet's API types. The
// outer map is keyed by dnet's API type, and the inner map by Docker's or podman's field name.
func dockerFields() map[reflect.Type]map[string]any {
	return map[reflect.Type]map[string]any{
		reflect.TypeFor[httpapi.Network](): {
			"Id": func(n httpapi.Network) string { return n.ID }, "Driver": func(n httpapi.Network) string { return n.Type },
			"IPv4": func(n httpapi.Network) bool { return n.EnableIPv4 }, "IPv6": func(n httpapi.Network) bool { return n.EnableIPv6 },
			"IPv6Enabled": func(n httpapi.Network) bool { return n.EnableIPv6 },
			"CreatedAt":   func(n httpapi.Network) time.Time { return n.Created },
			"Options":     func(n httpapi.Network) map[string]string { return n.DriverOpts },
			"IPAM":        dockerIPAMOf, "Containers": dockerContainersOf,
		},
		reflect.TypeFor[httpapi.Subnet](): {
			"Subnet":  func(s httpapi.Subnet) string { return s.Pool.String() },
			"IPRange": func(s httpapi.Subnet) string { return validPrefix(s.Range) },
		},
		reflect.TypeFor[httpapi.Sandbox](): {
			"Id": func(s httpapi.Sandbox) string { return s.ContainerID }, "Name": func(s httpapi.Sandbox) string { return cmp.Or(s.RuntimeName, s.ContainerID) },
			"Names":           func(s httpapi.Sandbox) string { return cmp.Or(s.RuntimeName, s.ContainerID) },
			"CreatedAt":       func(s httpapi.Sandbox) time.Time { return s.Created },
			"Networks":        func(s httpapi.Sandbox) string { return strings.Join(networksOf(s), ",") },
			"NetworkSettings": dockerSettingsOf,
			"State":           func(s httpapi.Sandbox) dockerState { return dockerState{s.Ready, s.OwnerPID} },
			"Config":          func(s httpapi.Sandbox) dockerConfig { return dockerConfig{s.Hostname, s.Domainname, s.Labels} },
		},
		reflect.TypeFor[httpapi.Endpoint](): {
			"IPAddress":         func(e httpapi.Endpoint) string { return dockerEndpointOf(e).IPAddress },
			"GlobalIPv6Address": func(e httpapi.Endpoint) string { return dockerEndpointOf(e).GlobalIPv6Address },
			"MacAddress":        func(e httpapi.Endpoint) string { return e.MAC },
		},
	}
}

type (
	dockerIPAM struct {
		Driver  string
		Options map[string]string
		Config  []dockerPool
	}
	dockerPool      struct{ Subnet, IPRange, Gateway string }
	dockerContainer struct{ Name, EndpointID, IPv4Address, IPv6Address string }
	dockerState     struct {
		Running bool
		Pid     int
	}
	dockerConfig struct {
		Hostname, Domainname string
		Labels               map[string]any
	}
	dockerSettings struct {
		IPAddress, Gateway, MacAddress, SandboxID, SandboxKey string
		Networks                                              map[string]dockerEndpoint
		Ports                                                 map[string][]dockerHostPort
	}
	dockerHostPort struct{ HostIp, HostPort string } //nolint:revive // the name is docker's
	dockerEndpoint struct {
		NetworkID, EndpointID, IPAddress, Gateway, GlobalIPv6Address, IPv6Gateway, MacAddress string
		IPPrefixLen, GlobalIPv6PrefixLen                                                      int
		Aliases                                                                               []string
	}
)

func dockerIPAMOf(n httpapi.Network) dockerIPAM {
	out := dockerIPAM{Driver: n.IPAMDriver, Options: n.IPAMOpts}
	for _, s := range n.Subnets {
		out.Config = append(out.Config, dockerPool{Subnet: s.Pool.String(), IPRange: validPrefix(s.Range), Gateway: validAddress(s.Gateway)})
	}
	return out
}

// dockerContainersOf returns a network's endpoints by ID, in Docker's form. Their addresses are empty if n comes from a
// list of networks, because lists omit the allocated addresses.
func dockerContainersOf(n httpapi.Network) map[string]dockerContainer {
	out := make(map[string]dockerContainer, len(n.Endpoints))
	for _, e := range n.Endpoints {
		out[e.ID] = dockerContainer{Name: e.Name, EndpointID: e.ID}
	}
	for _, s := range n.Subnets {
		for _, h := range s.Holders {
			c, found := out[h.ID]
			if !found {
				continue
			}
			address := netip.PrefixFrom(h.Address, s.Pool.Bits()).String()
			if h.Address.Is4() {
				c.IPv4Address = address
			} else {
				c.IPv6Address = address
			}
			out[h.ID] = c
		}
	}
	return out
}

func dockerSettingsOf(s httpapi.Sandbox) dockerSettings {
	out := dockerSettings{
		SandboxID: s.ID, SandboxKey: s.Key, Networks: make(map[string]dockerEndpoint), Ports: make(map[string][]dockerHostPort),
	}
	for i, e := range s.Endpoints {
		endpoint := dockerEndpointOf(e)
		out.Networks[e.Network] = endpoint
		if i == 0 {
			out.IPAddress, out.Gateway, out.MacAddress = endpoint.IPAddress, endpoint.Gateway, endpoint.MacAddress
		}
		for _, p := range singlePorts(e.Ports) {
			key := strconv.Itoa(int(p.ContainerPort)) + "/" + p.Protocol
			out.Ports[key] = append(out.Ports[key], dockerHostPort{validAddress(p.HostIP), strconv.Itoa(int(p.HostPort))})
		}
	}
	return out
}

func dockerEndpointOf(e httpapi.Endpoint) dockerEndpoint {
	out := dockerEndpoint{NetworkID: e.NetworkID, EndpointID: e.ID, MacAddress: e.MAC, Aliases: e.MyAliases}
	for _, p := range e.Addresses {
		switch {
		case p.Addr().IsLinkLocalUnicast():
		case p.Addr().Is4():
			out.IPAddress, out.IPPrefixLen = p.Addr().String(), p.Bits()
		default:
			out.GlobalIPv6Address, out.GlobalIPv6PrefixLen = p.Addr().String(), p.Bits()
		}
	}
	for _, gateway := range e.Gateways {
		if gateway.Is4() {
			out.Gateway = gateway.String()
		} else {
			out.IPv6Gateway = gateway.String()
		}
	}
	return out
}

func validAddress(a netip.Addr) string {
	if !a.IsValid() {
		return ""
	}
	return a.String()
}

func validPrefix(p netip.Prefix) string {
	if !p.IsValid() {
		return ""
	}
	return p.String()
}

// dockerFunctions returns the functions that compute Docker's template fields, as a map for Template.Funcs. They are
// registered under generated names that cannot collide with the names in a user's template.
func dockerFunctions() template.FuncMap {
	out := template.FuncMap{}
	for of, fields := range dockerFields() {
		for name, function := range fields {
			out[dockerFunction(of, name)] = function
		}
	}
	return out
}

func dockerFunction(of reflect.Type, field string) string { return "docker" + of.Name() + "_" + field }

// otherwise translates a template expression that uses a Docker field name into a function call. For example,
// .IPAM.Config becomes (f .).Config, where f is the function that computes Docker's IPAM field.
//
// The expression is given in parts: receiver is "." or a template variable, "of" is the receiver's type, and names
// lists the fields that follow.
//
// The results are the new parse node, names[1:], and the result type of f. The node is nil if names[0] is not a Docker
// field.
func otherwise(of reflect.Type, receiver string, names []string) (node parse.Node, rest []string, result reflect.Type) {
	for of != nil && of.Kind() == reflect.Pointer {
		of = of.Elem()
	}
	function, found := dockerFields()[of][names[0]]
	if !found {
		return nil, nil, nil
	}
	name := dockerFunction(of, names[0])
	expression := "(" + name + " " + receiver + ")"
	if len(names) > 1 {
		expression += "." + strings.Join(names[1:], ".")
	}
	trees, err := parse.Parse("field", "{{"+expression+"}}", "", "", map[string]any{name: function})
	if err != nil {
		return nil, nil, nil
	}
	action, _ := trees["field"].Root.Nodes[0].(*parse.ActionNode)
	return action.Pipe.Cmds[0].Args[0], names[1:], reflect.TypeOf(function).Out(0)
}

package server

import (
	"encoding/base64"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/drivers/linkoption"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/plugin/protocol"
	"github.com/docker/libnetwork/internal/util/label"
)

// This file converts Docker's requests into drafts: networks and endpoints with only the user's fields set, which the
// engine validates and creates.

// The option that selects a network's driver, and its values.
const (
	optDriver = "driver"

	driverBridge  = "bridge"
	driverMacvlan = "macvlan"
	driverIPvlan  = "ipvlan"
	driverOverlay = "overlay" // allowed only if the "network" option names a dnet network
)

// Driver options that the plugin inspects itself.
const (
	optIPvlanMode = "ipvlan_mode"
	optHostShim   = "com.docker.network.macvlan.host_shim"
	modeL2        = "l2"
)

// parseNetworkOptions converts Docker's network options into the settings of the network to create. It ignores the
// options that enable IPv4 and IPv6, because the network's subnets determine its address families.
func parseNetworkOptions(given map[string]any) (engine.Network, error) {
	n := engine.Network{Driver: driverBridge}
	options, err := label.Texts(given)
	if err != nil {
		return n, err
	}
	for key, text := range options {
		switch key {
		case protocol.LabelEnableIPv4, protocol.LabelEnableIPv6:
		case optDriver:
			n.Driver = text
		default:
			if err := n.SetOption(key, text); err != nil {
				return n, err
			}
		}
	}
	if all := []string{driverBridge, driverMacvlan, driverIPvlan}; !slices.Contains(all, n.Driver) {
		return n, invalid("option %q: value %q: want %s; an overlay network also needs the option %s=NAME and --ipam-driver null -o com.docker.network.enable_ipv4=false",
			optDriver, n.Driver, strings.Join(all, ", "), optNetwork)
	}
	if shim := n.Options[optHostShim]; shim != "" && !strings.EqualFold(shim, "false") {
		return n, invalid("option %q: is not for networks of an engine, which would give the host's address to a container", optHostShim)
	}
	return n, nil
}

func networkDraft(r *protocol.CreateNetworkRequest) (engine.Network, error) {
	n, err := parseNetworkOptions(r.Options)
	if err != nil {
		return n, err
	}
	// In ipvlan's L3 modes there is no gateway. Docker has reserved a gateway address anyway, and that address must not
	// be given to a container.
	mode := n.Options[optIPvlanMode]
	onLink := n.Driver == driverIPvlan && mode != "" && mode != modeL2
	for _, family := range []struct {
		ipv6 bool
		from []protocol.IPAMData
		to   *[]engine.PoolConfig
	}{{false, r.IPv4Data, &n.IPAM.IPv4}, {true, r.IPv6Data, &n.IPAM.IPv6}} {
		for _, data := range family.from {
			pool, err := subnet(data, family.ipv6, onLink)
			if err != nil {
				return n, err
			}
			if pool.Pool.IsValid() {
				*family.to = append(*family.to, pool)
			}
		}
	}
	n.EnableIPv4, n.EnableIPv6 = len(n.IPAM.IPv4) > 0, len(n.IPAM.IPv6) > 0
	return n, nil
}

// subnet converts Docker's IPAM data to a pool configuration. It returns the zero PoolConfig for an empty or /0 pool.
func subnet(data protocol.IPAMData, ipv6, onLink bool) (none engine.PoolConfig, err error) {
	if data.Pool == "" {
		return none, nil
	}
	pool, err := netip.ParsePrefix(data.Pool)
	switch {
	case err != nil:
		return none, invalid("subnet %q: not in CIDR form, as 192.0.2.0/24", data.Pool)
	case pool.Addr().Is4() == ipv6:
		return none, invalid("subnet %q: is of the other address family", data.Pool)
	case pool.Addr().IsUnspecified() && pool.Bits() == 0:
		return none, nil
	}
	gateway, aux := data.Gateway, maps.Clone(data.AuxAddresses)
	if onLink && gateway != "" {
		if aux == nil {
			aux = make(map[string]string)
		}
		gateway, aux["the engine's gateway"] = "", gateway
	}
	return cnm.ParsePoolConfig(pool.Masked().String(), "", gateway, aux)
}

// endpointDraft converts Docker's request to the endpoint that the engine should create. If Docker did not choose a MAC
// address, the MAC address is derived from the IP address. That keeps neighbours' caches valid when a container
// restarts with the same IP address.
func endpointDraft(n *engine.Network, given map[string]any, asked protocol.Interface) (engine.Endpoint, error) {
	draft := engine.Endpoint{NetworkID: n.ID, Anonymous: true, DisableResolution: true, MACFromIP: true, Labels: make(map[string]string)}
	address4, err := interfaceAddress(asked.Address, false)
	if err != nil {
		return draft, err
	}
	address6, err := interfaceAddress(asked.AddressIPv6, true)
	if err != nil {
		return draft, err
	}
	draft.SetAddresses(address4, address6, nil)
	options, err := label.Flatten(given)
	if err != nil {
		return draft, err
	}
	for key, value := range options {
		if err := setEndpointOption(&draft, n, key, value); err != nil {
			return draft, fmt.Errorf("option %q: %w", key, err)
		}
	}
	if asked.MacAddress != "" {
		err = draft.SetMAC(asked.MacAddress)
	}
	return draft, err
}

func setEndpointOption(draft *engine.Endpoint, n *engine.Network, key string, value any) error {
	switch key {
	case protocol.MACAddress:
		return setMAC(draft, value)
	case protocol.LabelExposedPorts:
		var ports []protocol.TransportPort
		err := redecode(value, &ports)
		for _, p := range ports {
			draft.ExposedPorts = append(draft.ExposedPorts, cnm.Port{Protocol: p.Proto, Port: p.Port})
		}
		return err
	case protocol.LabelPorts:
		// Only validate the ports. A later request publishes them.
		_, err := portBindings(value)
		return err
	case protocol.LabelDNS:
		// Save the container's --dns addresses. Under an egress policy, the container's queries go to our DNS server
		// instead of Docker's, and our server uses these addresses as its upstreams.
		return redecode(value, &draft.DNS)
	case protocol.LabelSysctls, protocol.LabelEndpointName:
		// Ignore these options. Docker applies them itself, in the container's namespace.
		return nil
	case protocol.LabelEgress, protocol.LabelEgressBurst:
		return errLimit()
	case protocol.LabelIngress, protocol.LabelIngressBurst:
		if !pairs(n.Driver) {
			return errLimit()
		}
	case protocol.LabelInterfaceName:
		return setInterfaceName(draft, value)
	case optHolder:
		return setHolder(draft, n, value)
	case optIP:
		return setFixedAddresses(draft, value)
	case optAlias:
		text, err := label.Text(value)
		draft.MyAliases = append(draft.MyAliases, text)
		return err
	}
	text, err := label.Text(value)
	if err != nil {
		return err
	}
	return draft.SetOption(key, text)
}

func setInterfaceName(draft *engine.Endpoint, value any) error {
	name, err := label.Text(value)
	if err != nil || name == "" {
		return err
	}
	if !linkoption.ValidName(name) {
		return invalid("value %q: not a valid interface name", name)
	}
	draft.Labels[LabelInterface] = name
	return nil
}

// pairs reports whether the driver's endpoints are veth pairs, with one end on the host.
func pairs(driver string) bool { return driver == driverBridge || driver == driverOverlay }

func errLimit() error {
	return invalid("the engine moves the interface, which ends such a limit; what can be limited is what a container on a bridge receives")
}

// setMAC sets the MAC address from its text form, or from base64 bytes as Docker sends them in options.
func setMAC(draft *engine.Endpoint, value any) error {
	text, ok := value.(string)
	if value != nil && !ok {
		return invalid("value of type %T: want a MAC address", value)
	}
	if b, err := base64.StdEncoding.DecodeString(text); err == nil {
		text = net.HardwareAddr(b).String()
	}
	return draft.SetMAC(text)
}

// interfaceAddress parses an address in CIDR form, such as 192.0.2.2/24, and drops the prefix length. For empty text it
// returns the zero Addr, which means that the plugin chooses the address.
func interfaceAddress(text string, ipv6 bool) (none netip.Addr, err error) {
	if text == "" {
		return none, nil
	}
	prefix, err := netip.ParsePrefix(text)
	if err != nil {
		return none, invalid("address %q: not in CIDR form, as 192.0.2.2/24", text)
	}
	if prefix.Addr().Is4() == ipv6 {
		return none, invalid("address %q: is of the other address family", text)
	}
	return prefix.Addr(), nil
}

// publishedPorts returns the ports that a join's options ask to publish.
func publishedPorts(options map[string]any) ([]engine.PortBinding, error) {
	out, err := portBindings(options[protocol.LabelPorts])
	if err != nil {
		return nil, fmt.Errorf("option %q: %w", protocol.LabelPorts, err)
	}
	return out, nil
}

func portBindings(value any) ([]engine.PortBinding, error) {
	var given []protocol.PortBinding
	if err := redecode(value, &given); err != nil {
		return nil, err
	}
	out := make([]engine.PortBinding, len(given))
	for i, p := range given {
		out[i] = engine.PortBinding{Protocol: p.Proto, Port: p.Port, HostPort: p.HostPort, HostPortEnd: p.HostPortEnd}
		for _, address := range []struct {
			text string
			to   *netip.Addr
		}{{p.IP, &out[i].IP}, {p.HostIP, &out[i].HostIP}} {
			if address.text == "" {
				continue
			}
			parsed, err := netip.ParseAddr(address.text)
			if err != nil || parsed.Zone() != "" {
				return nil, invalid("address %q: not an IP address", address.text)
			}
			*address.to = parsed.Unmap()
		}
	}
	return out, nil
}

func isTrue(value any) bool { return value != nil && strings.EqualFold(fmt.Sprint(value), "true") }

// onlyIPv4 returns the port bindings restricted to IPv4. It is used when another endpoint of the container publishes
// the same ports for IPv6.
func onlyIPv4(bindings []engine.PortBinding) []engine.PortBinding {
	var out []engine.PortBinding
	for _, b := range bindings {
		if !b.HostIP.IsValid() {
			b.HostIP = netip.IPv4Unspecified()
		}
		if b.HostIP.Is4() {
			out = append(out, b)
		}
	}
	return out
}

// portsTo converts bindings to the plugin protocol, with one entry per port of a range.
func portsTo(bindings []engine.PortBinding) []protocol.PortBinding {
	var out []protocol.PortBinding
	for _, b := range bindings {
		one := protocol.PortBinding{Proto: b.Protocol, Port: b.Port, HostPort: b.HostPort, HostPortEnd: b.HostPortEnd}
		if b.IP.IsValid() {
			one.IP = b.IP.String()
		}
		if b.HostIP.IsValid() {
			one.HostIP = b.HostIP.String()
		}
		for range b.Count() {
			out = append(out, one)
			one.Port++
			if one.HostPort != 0 {
				one.HostPort++
			}
		}
	}
	return out
}

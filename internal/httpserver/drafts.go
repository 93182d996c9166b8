package httpserver

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/netstate"
)

// This file converts request bodies to the records that the engine creates objects from ("drafts"). It does not repeat
// the engine's validation.

func networkDraft(in *httpapi.NetworkCreate) (engine.Network, error) {
	draft := engine.Network{
		ID: in.ID, Name: in.Name, Driver: in.NetworkType, Scope: cnm.Scope(in.Scope), Labels: in.Labels,
		EnableIPv4: true, Attachable: in.Attachable, HostAccess: in.HostAccess, DNS: in.DNS,
		IPAM: engine.IPAMConfig{Driver: in.IPAMDriver, AddressSpace: in.AddressSpace, Options: in.IPAMOpts},
	}
	for _, options := range []map[string]string{in.NetworkOpts, in.DriverOpts} {
		for key, value := range options {
			if err := draft.SetOption(key, value); err != nil {
				return draft, err
			}
		}
	}
	draft.EnableIPv6, draft.Internal = draft.EnableIPv6 || in.EnableIPv6, draft.Internal || in.Internal
	if in.EnableIPv4 != nil {
		draft.EnableIPv4 = *in.EnableIPv4
	}
	for _, family := range []struct {
		from []httpapi.IPAMConfig
		to   *[]engine.PoolConfig
	}{{in.IPv4Conf, &draft.IPAM.IPv4}, {in.IPv6Conf, &draft.IPAM.IPv6}} {
		for _, conf := range family.from {
			pool, err := cnm.ParsePoolConfig(conf.PreferredPool, conf.SubPool, conf.Gateway, conf.AuxAddresses)
			if err != nil {
				return draft, err
			}
			*family.to = append(*family.to, pool)
		}
	}
	return draft, nil
}

func endpointDraft(n *engine.Network, in *httpapi.EndpointCreate) (draft engine.Endpoint, err error) {
	draft = engine.Endpoint{
		Name: in.Name, NetworkID: n.ID, Labels: in.Labels, MyAliases: in.MyAliases, Service: in.Service, IPAMOptions: in.IPAMOpts,
		Anonymous: in.Anonymous, DisableResolution: in.DisableResolution, DNS: in.DNS, MACFromIP: in.MACFromIP,
	}
	draft.SetAddresses(in.IPv4, in.IPv6, in.LinkLocal)
	for key, value := range in.DriverOpts {
		if err := draft.SetOption(key, value); err != nil {
			return draft, err
		}
	}
	if in.MAC != "" {
		if err := draft.SetMAC(in.MAC); err != nil {
			return draft, err
		}
	}
	if draft.PortBindings, err = bindings(in.Ports); err != nil {
		return draft, err
	}
	if draft.IngressPorts, err = bindings(in.IngressPorts); err != nil {
		return draft, err
	}
	draft.ExposedPorts, err = exposedPorts(in.ExposedPorts)
	return draft, err
}

// parseAliases parses aliases of the form container:alias, and returns a map from alias to container name.
func parseAliases(aliases []string) (map[string]string, error) {
	out := make(map[string]string, len(aliases))
	for _, text := range aliases {
		name, alias, found := strings.Cut(text, ":")
		if !found || name == "" || alias == "" {
			return nil, invalid("alias %q: want container:alias", text)
		}
		out[alias] = name
	}
	return out, nil
}

// maxPorts is the maximum number of ports that one request may publish. It equals the number of TCP ports. A limit is
// needed because a few bytes of request can name a range of many ports, each of which needs memory and a socket on the
// host.
const maxPorts = 1<<16 - 1

// bindings converts the API's port mappings to the engine's port bindings. If a mapping gives a range of container
// ports but no host ports, each container port gets any free host port.
func bindings(ports []httpapi.PortMapping) ([]engine.PortBinding, error) {
	var out []engine.PortBinding
	count := 0
	for _, m := range ports {
		// Validate the mapping by formatting it as text and parsing that text. The JSON syntax and the text syntax then
		// accept the same mappings.
		if m.Protocol == "" {
			m.Protocol = "tcp"
		}
		held := m.Held
		if held && (m.HostPort == 0 || (m.ContainerPortEnd == 0 && m.HostPortEnd != 0)) {
			return nil, invalid("port %q: a port held by the caller needs a fixed host port", m)
		}
		bindings, err := engine.ParsePort(m.String())
		if err != nil {
			return nil, err
		}
		for _, b := range bindings {
			if count += b.Count(); count > maxPorts {
				return nil, invalid("ports: more than %d; publish fewer", maxPorts)
			}
			b.Held = held
			out = append(out, b)
		}
	}
	return out, nil
}

// protocolOf returns the IP protocol number of a mapping that ParsePortMapping has accepted.
func protocolOf(m httpapi.PortMapping) uint8 {
	for _, protocol := range []netstate.Protocol{netstate.UDP, netstate.SCTP} {
		if m.Protocol == protocol.String() {
			return uint8(protocol)
		}
	}
	return uint8(netstate.TCP)
}

// exposedPorts parses ports such as "80" and "53/udp".
func exposedPorts(names []string) ([]cnm.Port, error) {
	var out []cnm.Port
	for _, name := range names {
		m, err := httpapi.ParsePortMapping(name)
		if err != nil {
			return nil, err
		}
		if m.HostPort != 0 || m.HostIP.IsValid() || m.ContainerPortEnd != 0 {
			return nil, invalid("exposed port %q: want a port and an optional protocol, such as 80/tcp", name)
		}
		out = append(out, cnm.Port{Protocol: protocolOf(m), Port: m.ContainerPort})
	}
	return out, nil
}

func sandboxDraft(in *httpapi.SandboxCreate) (draft engine.Sandbox, err error) {
	draft = engine.Sandbox{
		ContainerID: in.ContainerID, Hostname: in.HostName, Domainname: in.DomainName,
		HostsPath: in.HostsPath, ResolvConfPath: in.ResolvConfPath,
		DNS: in.DNS, DNSSearch: in.DNSSearch, DNSOptions: in.DNSOptions, Labels: in.Labels,
	}
	for _, path := range []string{in.HostsPath, in.ResolvConfPath} {
		if path != "" && !strings.HasPrefix(path, "/") {
			return draft, invalid("path %q: must be absolute, since the daemon has its own working directory", path)
		}
	}
	for key := range in.Labels {
		if strings.HasPrefix(key, "dnet.") && key != cnm.LabelFullPath {
			return draft, invalid("label %q: the prefix \"dnet.\" is reserved for the daemon", key)
		}
	}
	if in.Allow != nil {
		if draft.AllowList, err = cnm.ParseAllowList(in.Allow); err != nil {
			return draft, err
		}
	}
	for _, host := range in.ExtraHosts {
		draft.ExtraHosts = append(draft.ExtraHosts, engine.HostEntry{Name: host.Name, IP: host.Address})
	}
	for _, port := range in.ExposedPorts {
		draft.ExposedPorts = append(draft.ExposedPorts, cnm.Port{Protocol: port.Proto, Port: port.Port})
	}
	for _, n := range []struct {
		wanted    bool
		namespace engine.Namespace
	}{
		{in.UseDefaultSandbox, engine.Namespace{Kind: engine.HostNamespace}},
		{in.UseExternalKey, engine.Namespace{Kind: engine.Awaited}},
		{in.Namespace != "", engine.Namespace{Kind: engine.Given, Path: in.Namespace}},
	} {
		if n.wanted {
			if err := draft.SetNamespace(n.namespace); err != nil {
				return draft, err
			}
		}
	}
	if draft.PortBindings, err = bindings(in.Ports); err != nil {
		return draft, err
	}
	for _, b := range in.PortMapping {
		binding, err := oldBinding(b)
		if err != nil {
			return draft, err
		}
		draft.PortBindings = append(draft.PortBindings, binding)
	}
	return draft, nil
}

// oldBinding converts a port binding from the format of the legacy libnetwork API.
func oldBinding(in httpapi.PortBinding) (engine.PortBinding, error) {
	out := engine.PortBinding{Protocol: in.Proto, Port: in.Port, HostPort: in.HostPort, HostPortEnd: in.HostPortEnd}
	for _, address := range []struct {
		from string
		to   *netip.Addr
	}{{in.IP, &out.IP}, {in.HostIP, &out.HostIP}} {
		if address.from == "" {
			continue
		}
		parsed, err := netip.ParseAddr(address.from)
		if err != nil {
			return out, invalid("port mapping: address %q: is not an IP address", address.from)
		}
		*address.to = parsed.Unmap().WithZone("")
	}
	return out, nil
}

// defaultNetwork returns name, or the default network's name if name is empty.
func (s *Server) defaultNetwork(name string) (string, error) {
	if name != "" {
		return name, nil
	}
	if s.DefaultNetwork == "" {
		return "", invalid("no network is named, and the daemon has no default network")
	}
	return s.DefaultNetwork, nil
}

// withHostname returns an endpoint's aliases with its container's host name added. Servers such as Kafka advertise that
// name to their clients, so it must resolve.
func withHostname(ep *engine.Endpoint, hostname string) []string {
	same := func(name string) bool { return strings.EqualFold(name, hostname) }
	if slices.ContainsFunc([]string{"", "localhost", ep.Name, ep.Service}, same) || slices.ContainsFunc(ep.MyAliases, same) {
		return ep.MyAliases
	}
	return append(slices.Clip(ep.MyAliases), hostname)
}

package libnetwork

import (
	"fmt"
	"maps"
	"strings"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/types"
)

// SandboxOption changes how NewSandbox makes a sandbox.
type SandboxOption func(sb *sandboxSpec)

// sandboxSpec gathers options: the record that they describe, and their errors.
type sandboxSpec struct {
	record cnm.Sandbox
	// recordWithJoin is OptionRecordWithJoin.
	recordWithJoin bool
	errs           []error
}

// newSandboxSpec gathers the options of a container's sandbox.
func newSandboxSpec(containerID string, options []SandboxOption) (*sandboxSpec, error) {
	spec := &sandboxSpec{record: cnm.Sandbox{ContainerID: containerID}}
	for _, option := range options {
		if option != nil {
			option(spec)
		}
	}
	return spec, joinErrors("", spec.errs)
}

func (sb *sandboxSpec) setNamespace(n cnm.Namespace) {
	if err := sb.record.SetNamespace(n); err != nil {
		sb.fail(err)
	}
}

func (sb *sandboxSpec) fail(err error) { sb.errs = append(sb.errs, err) }

// OptionHostname sets the container's host name.
func OptionHostname(name string) SandboxOption {
	return func(sb *sandboxSpec) { sb.record.Hostname = name }
}

// OptionDomainname sets the container's domain name.
func OptionDomainname(name string) SandboxOption {
	return func(sb *sandboxSpec) { sb.record.Domainname = name }
}

// OptionHostsPath says where the sandbox's hosts file is to be; without it the
// controller chooses a place. Symbolic links among its folders are followed now, and none
// later.
func OptionHostsPath(path string) SandboxOption {
	return func(sb *sandboxSpec) { sb.record.HostsPath = path }
}

// OptionOriginHostsPath names a file, of 1 MiB at most, whose content the hosts file starts
// with. Symbolic links to it are followed now, and none later.
func OptionOriginHostsPath(path string) SandboxOption {
	return func(sb *sandboxSpec) { sb.record.OriginHostsPath = path }
}

// OptionExtraHost adds a name to the hosts file, or several with blanks between them. The IP "host-gateway" stands for the
// host, at its addresses in the networks that give the sandbox its default routes.
func OptionExtraHost(name string, IP string) SandboxOption {
	return func(sb *sandboxSpec) {
		for _, one := range hostNames(name) {
			sb.record.ExtraHosts = append(sb.record.ExtraHosts, cnm.HostEntry{Name: one, IP: IP})
		}
	}
}

// hostNames returns the names of a line of a hosts file. No name is an empty one, which is refused later.
func hostNames(names string) []string {
	if all := strings.Fields(names); len(all) > 0 {
		return all
	}
	return []string{names}
}

// OptionParentUpdate adds a line to the hosts file of another container, by its id,
// whenever this sandbox's addresses change. An empty ip means this sandbox's own.
func OptionParentUpdate(cid string, name, ip string) SandboxOption {
	return func(sb *sandboxSpec) {
		for _, one := range hostNames(name) {
			sb.record.ParentUpdates = append(sb.record.ParentUpdates, cnm.ParentUpdate{ContainerID: cid, Name: one, IP: ip})
		}
	}
}

// OptionResolvConfPath says where the sandbox's resolv.conf is to be; without it
// the controller chooses a place. Symbolic links are followed as for OptionHostsPath.
func OptionResolvConfPath(path string) SandboxOption {
	return func(sb *sandboxSpec) { sb.record.ResolvConfPath = path }
}

// OptionOriginResolvConfPath names the file that resolv.conf starts from, in place
// of the host's.
func OptionOriginResolvConfPath(path string) SandboxOption {
	return func(sb *sandboxSpec) { sb.record.OriginResolvConfPath = path }
}

// OptionDNS adds a name server; the first one given replaces the host's.
func OptionDNS(dns string) SandboxOption {
	return func(sb *sandboxSpec) { sb.record.DNS = append(sb.record.DNS, dns) }
}

// OptionDNSSearch adds a search domain; the first one given replaces the host's.
func OptionDNSSearch(search string) SandboxOption {
	return func(sb *sandboxSpec) { sb.record.DNSSearch = append(sb.record.DNSSearch, search) }
}

// OptionDNSOptions adds a resolver option; the first one given replaces the host's.
func OptionDNSOptions(options string) SandboxOption {
	return func(sb *sandboxSpec) { sb.record.DNSOptions = append(sb.record.DNSOptions, options) }
}

// OptionUseDefaultSandbox makes the sandbox the host's own namespace.
func OptionUseDefaultSandbox() SandboxOption {
	return func(sb *sandboxSpec) { sb.setNamespace(cnm.Namespace{Kind: cnm.HostNamespace}) }
}

// OptionUseExternalKey says that another program makes the namespace, and names it
// later with SetKey.
func OptionUseExternalKey() SandboxOption {
	return func(sb *sandboxSpec) { sb.setNamespace(cnm.Namespace{Kind: cnm.Awaited}) }
}

// OptionHandover says that another program, such as another engine, takes the interfaces to
// the container and gives them their addresses and routes. Until then each waits on the
// host, down and without addresses, under the name that EndpointInfo's record has as
// Interface. From then on that program is responsible for it: Repair does not bring it back.
// There are no files and no DNS server for such a sandbox.
func OptionHandover() SandboxOption {
	return func(sb *sandboxSpec) { sb.setNamespace(cnm.Namespace{Kind: cnm.Handover}) }
}

// OptionNamespace makes the sandbox of a namespace that is there already, by the path of
// its file, which stays where it is: its creator removes it. There are no files for such a
// sandbox unless OptionHostsPath or OptionResolvConfPath names them. Repair deletes it once
// its namespace is gone.
func OptionNamespace(path string) SandboxOption {
	return func(sb *sandboxSpec) { sb.setNamespace(cnm.Namespace{Kind: cnm.Given, Path: path}) }
}

// OptionRecordWithJoin leaves it to the first join to record a sandbox of OptionNamespace, in
// the one commit that this takes anyway: see CreateOptionRecordWithJoin. Other sandboxes have
// something in the kernel before a join, and are recorded first all the same.
func OptionRecordWithJoin() SandboxOption {
	return func(sb *sandboxSpec) { sb.recordWithJoin = true }
}

// OptionIngress makes the sandbox the one of the cluster's ingress network. It is unsupported: the library makes that
// sandbox itself, see NetworkOptionIngress.
func OptionIngress() SandboxOption {
	return func(sb *sandboxSpec) {
		sb.fail(unsupported("ingress sandbox: the library makes it with the ingress network"))
	}
}

// OptionLoadBalancer makes the sandbox the one that balances the load of a network's services on this host. In this library
// services have their addresses without one.
func OptionLoadBalancer(nid string) SandboxOption {
	return func(sb *sandboxSpec) {
		sb.fail(unsupported(fmt.Sprintf("sandbox that balances load of network %q: services have their addresses without one", nid)))
	}
}

// OptionExposedPorts records the ports that the container serves.
func OptionExposedPorts(exposedPorts []types.TransportPort) SandboxOption {
	ports := portsFrom(exposedPorts)
	return func(sb *sandboxSpec) { sb.record.ExposedPorts = ports }
}

// OptionPortMapping publishes ports of the container on the host, through the endpoint
// that gives the default route for IPv4, or if there is none, for IPv6. When that changes
// the host's ports stay the same.
func OptionPortMapping(portBindings []types.PortBinding) SandboxOption {
	bindings, err := bindingsFrom(portBindings)
	return func(sb *sandboxSpec) {
		if err != nil {
			sb.fail(err)
		}
		sb.record.PortBindings = bindings
	}
}

// OptionGeneric gives values that Sandbox.Labels returns. After a restart they have
// the types that JSON gives them.
func OptionGeneric(generic map[string]interface{}) SandboxOption {
	generic = maps.Clone(generic)
	return func(sb *sandboxSpec) {
		if sb.record.Labels == nil {
			sb.record.Labels = make(map[string]any, len(generic))
		}
		maps.Copy(sb.record.Labels, generic)
	}
}

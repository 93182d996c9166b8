package engine

import (
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	impl "github.com/docker/libnetwork/internal/engine"
)

// Sandbox is a container's network stack: a network namespace with its own hosts file, resolv.conf and DNS server.
type Sandbox struct {
	ID, ContainerID           string
	Namespace                 Namespace
	Tap                       *Tap // nil unless a VM takes the container's place; see WithTap
	Hostname                  string
	HostsPath, ResolvConfPath string        // the files to mount at /etc/hosts and /etc/resolv.conf
	ExtraHosts                []HostEntry   // further lines of the hosts file
	DNS                       []string      // upstream DNS servers; empty means the host's
	DNSSearch, DNSOptions     []string      // the search domains and options of resolv.conf; empty means the host's
	PortBindings              []PortBinding // as requested; Endpoint.Published reports the result
	Egress                    *AllowList    // nil if the container has none; see WithEgress
}

// Namespace is the network namespace of a sandbox. The zero value asks the engine to create one.
type Namespace struct {
	Kind NamespaceKind
	Path string // the namespace's file
}

// NamespaceKind says who creates a namespace. It is empty if the engine does.
type NamespaceKind string

// Kinds of namespace.
const (
	Awaited       NamespaceKind = "awaited" // a container runtime creates it later; see AwaitNamespace
	Given         NamespaceKind = "given"   // it already exists; see WithNamespace
	HostNamespace NamespaceKind = "host"    // it is the host's own
	NoNamespace   NamespaceKind = "none"    // the system is not Linux, and the sandbox is only a record
)

// HostEntry is a line of a container's hosts file.
type HostEntry struct{ Name, IP string }

// ContainerDraft collects the settings of a container before AddContainer creates it.
type ContainerDraft struct {
	Sandbox   Sandbox
	Endpoints []Endpoint // one for each network, which its NetworkID selects
	Replace   bool       // see Replace
}

// ContainerOption edits the draft of a container. Write your own for a field that no With function sets.
type ContainerOption func(draft *ContainerDraft) error

func wrapContainerOption(option impl.ContainerOption) ContainerOption {
	return wrapOption(option, importDraft, exportDraft)
}

// WithNetwork connects the container to a network. Of several networks, the one whose name sorts first provides the
// default route.
func WithNetwork(n *Network, options ...EndpointOption) ContainerOption {
	return wrapContainerOption(impl.WithNetwork(nameNetwork(n), unwrapOptions(options, exportEndpoint, importEndpoint)))
}

// Replace deletes an existing container with the same ID first. The old container stays if the new one's settings are
// invalid, or ask for an address or host port that another container uses. After any later failure, neither exists.
func Replace() ContainerOption { return wrapContainerOption(impl.Replace()) }

// Publish forwards host ports to the container, in Docker's syntax: "8080:80", "53:53/udp", "127.0.0.1:8080:80" or
// "8000-8009:80-89". A bare "80" picks a free host port, which [Container.Ports] returns.
func Publish(ports ...string) ContainerOption { return wrapContainerOption(impl.Publish(ports...)) }

// WithHostname sets the container's host name.
func WithHostname(name string) ContainerOption { return wrapContainerOption(impl.WithHostname(name)) }

// WithHost adds a line to the container's hosts file. The address "host-gateway" stands for the host.
func WithHost(name, address string) ContainerOption {
	return wrapContainerOption(impl.WithHost(name, address))
}

// WithDNS sets the DNS servers that resolve the container's external names. By default the host's servers do.
func WithDNS(servers ...string) ContainerOption { return wrapContainerOption(impl.WithDNS(servers...)) }

// WithNamespace uses the existing network namespace at path, such as /proc/PID/ns/net. The engine never removes it.
func WithNamespace(path string) ContainerOption { return wrapContainerOption(impl.WithNamespace(path)) }

// AwaitNamespace leaves the network namespace to a container runtime, which passes it to [Container.SetNamespace] later.
func AwaitNamespace() ContainerOption { return wrapContainerOption(impl.AwaitNamespace()) }

func exportSandbox(r *cnm.Sandbox) *Sandbox {
	if r == nil {
		return nil
	}

	return &Sandbox{
		ID: r.ID, ContainerID: r.ContainerID, Namespace: Namespace{Kind: NamespaceKind(r.Namespace.Kind), Path: r.Namespace.Path},
		Hostname: r.Hostname, HostsPath: r.HostsPath, ResolvConfPath: r.ResolvConfPath, Tap: exportTap(r.Tap),
		ExtraHosts: convertAll(r.ExtraHosts, func(h cnm.HostEntry) HostEntry { return HostEntry(h) }),
		DNS:        slices.Clone(r.DNS), DNSSearch: slices.Clone(r.DNSSearch), DNSOptions: slices.Clone(r.DNSOptions),
		PortBindings: convertAll(r.PortBindings, exportBinding), Egress: exportAllowList(r.AllowList),
	}
}

func importSandbox(sb *Sandbox, r *cnm.Sandbox) {
	r.ID, r.ContainerID, r.Tap = sb.ID, sb.ContainerID, importTap(sb.Tap)
	r.Namespace = cnm.Namespace{Kind: cnm.NamespaceKind(sb.Namespace.Kind), Path: sb.Namespace.Path}
	r.Hostname, r.HostsPath, r.ResolvConfPath = sb.Hostname, sb.HostsPath, sb.ResolvConfPath
	r.ExtraHosts = convertAll(sb.ExtraHosts, func(h HostEntry) cnm.HostEntry { return cnm.HostEntry(h) })
	r.DNS, r.DNSSearch, r.DNSOptions = slices.Clone(sb.DNS), slices.Clone(sb.DNSSearch), slices.Clone(sb.DNSOptions)
	r.PortBindings, r.AllowList = convertAll(sb.PortBindings, importBinding), importAllowList(sb.Egress)
}

func exportDraft(r *impl.ContainerDraft) *ContainerDraft {
	endpoints := convertAll(r.Endpoints, func(ep cnm.Endpoint) Endpoint { return *exportEndpoint(&ep) })
	return &ContainerDraft{Sandbox: *exportSandbox(&r.Sandbox), Endpoints: endpoints, Replace: r.Replace}
}

func importDraft(d *ContainerDraft, r *impl.ContainerDraft) {
	importSandbox(&d.Sandbox, &r.Sandbox)
	r.Replace = d.Replace
	r.Endpoints = convertAll(d.Endpoints, func(ep Endpoint) (record cnm.Endpoint) {
		importEndpoint(&ep, &record)
		return record
	})
}

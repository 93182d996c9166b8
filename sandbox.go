package libnetwork

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net"
	"strings"
	"sync/atomic"

	"github.com/docker/libnetwork/config"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/dns/resolver"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/legacy/setkey"
	"github.com/docker/libnetwork/types"
)

// sandbox is the one implementation of Sandbox.
type sandbox struct {
	c *controller
	// last is the most recently seen record, so that the handle still works after the sandbox is deleted.
	last atomic.Pointer[cnm.Sandbox]
	// draft is true while the sandbox exists only in memory, because OptionRecordWithJoin has deferred storing it until
	// an endpoint joins it.
	draft atomic.Bool
}

func (sb *sandbox) record() *cnm.Sandbox {
	return cmp.Or(sb.c.View().Sandbox(sb.last.Load().ID), sb.last.Load())
}

func (sb *sandbox) ID() string { return sb.last.Load().ID }

func (sb *sandbox) ContainerID() string { return sb.last.Load().ContainerID }

func (sb *sandbox) Key() string { return sb.c.Key(sb.last.Load()) }

func (sb *sandbox) Labels() map[string]interface{} { return maps.Clone(sb.record().Labels) }

func (sb *sandbox) Endpoints() []Endpoint {
	var out []Endpoint
	v := sb.c.View()
	for _, rec := range sb.c.Members(sb.ID()) {
		if n := v.Network(rec.NetworkID); n != nil {
			out = append(out, sb.c.network(n).endpoint(rec))
		}
	}
	return out
}

func (sb *sandbox) Statistics() (map[string]*types.InterfaceStatistics, error) {
	counters, err := sb.c.InterfaceStatistics(context.Background(), sb.ID())
	if err != nil {
		return nil, published(err)
	}
	out := make(map[string]*types.InterfaceStatistics, len(counters))
	for name, s := range counters {
		out[name] = &types.InterfaceStatistics{
			RxBytes: s.RxBytes, RxPackets: s.RxPackets, RxErrors: s.RxErrors, RxDropped: s.RxDropped,
			TxBytes: s.TxBytes, TxPackets: s.TxPackets, TxErrors: s.TxErrors, TxDropped: s.TxDropped,
		}
	}
	return out, nil
}

func (sb *sandbox) ResolverStatistics() resolver.Statistics {
	return sb.c.ResolverStatistics(sb.ID())
}

func (sb *sandbox) ResolveService(name string) ([]*net.SRV, []net.IP) {
	view := sb.c.Sees(sb.ID())
	var services []*net.SRV
	var addresses []net.IP
	for _, target := range view.LookupService(name) {
		services = append(services, &net.SRV{Target: target.Name, Port: target.Port})
		known, _ := view.Lookup(target.Name)
		for _, address := range known {
			addresses = append(addresses, address.AsSlice())
		}
	}
	return services, addresses
}

func (sb *sandbox) EnableService() error { return sb.eachMember(sb.c.EnableMember) }

func (sb *sandbox) DisableService() error { return sb.eachMember(sb.c.DisableMember) }

func (sb *sandbox) eachMember(do func(context.Context, *cnm.Endpoint) error) error {
	for _, ep := range sb.c.Members(sb.ID()) {
		if err := do(context.Background(), ep); err != nil {
			return err
		}
	}
	return nil
}

func (sb *sandbox) Refresh(options ...SandboxOption) error {
	spec, err := newSandboxSpec(sb.ContainerID(), options)
	if err != nil {
		return operationError("refresh "+quote("sandbox of container", sb.ContainerID()), err)
	}
	return published(sb.c.UpdateSandbox(context.Background(), sb.last.Load(), spec.record))
}

func (sb *sandbox) Rename(name string) error {
	return published(sb.c.Rename(context.Background(), sb.last.Load(), name))
}

func (sb *sandbox) SetKey(key string) error { return sb.SetKeyContext(context.Background(), key) }

func (sb *sandbox) SetKeyContext(ctx context.Context, key string) error {
	return published(sb.c.SetNamespace(ctx, sb.last.Load(), key))
}

func (sb *sandbox) Delete() error { return sb.DeleteContext(context.Background()) }

func (sb *sandbox) DeleteContext(ctx context.Context) error {
	if sb.draft.Load() {
		return nil
	}
	return published(sb.c.DeleteSandbox(ctx, sb.last.Load()))
}

// SandboxOption configures a sandbox in NewSandbox.
type SandboxOption func(sb *sandboxSpec)

// sandboxSpec collects the result of applying SandboxOptions: the sandbox's settings and any errors.
type sandboxSpec struct {
	record cnm.Sandbox
	// recordWithJoin is set by OptionRecordWithJoin.
	recordWithJoin bool
	errs           []error
}

// newSandboxSpec applies options to the empty settings of a new sandbox for the given container.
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

// OptionHostsPath sets the path of the sandbox's hosts file; by default the controller chooses one. Symbolic links in
// its directory path are resolved once, when the sandbox is configured, and never followed later.
func OptionHostsPath(path string) SandboxOption {
	return func(sb *sandboxSpec) { sb.record.HostsPath = path }
}

// OptionOriginHostsPath names a file of at most 1 MiB that provides the initial content of the sandbox's hosts file.
// Symbolic links in the path are resolved once, when the sandbox is configured, and never followed later.
func OptionOriginHostsPath(path string) SandboxOption {
	return func(sb *sandboxSpec) { sb.record.OriginHostsPath = path }
}

// OptionExtraHost adds an entry to the sandbox's hosts file. The name parameter may hold several names separated by
// spaces. IP may be the special value "host-gateway", which stands for the host's own address in each network that
// provides a default route to the sandbox.
func OptionExtraHost(name string, IP string) SandboxOption {
	return func(sb *sandboxSpec) {
		for _, one := range hostNames(name) {
			sb.record.ExtraHosts = append(sb.record.ExtraHosts, cnm.HostEntry{Name: one, IP: IP})
		}
	}
}

// hostNames splits a space-separated list of host names. A blank list is returned as one name, so that validation
// rejects it later.
func hostNames(names string) []string {
	if all := strings.Fields(names); len(all) > 0 {
		return all
	}
	return []string{names}
}

// OptionParentUpdate maintains an entry that maps name to ip in the hosts file of another container, whose ID is cid.
// The entry is updated whenever this sandbox's addresses change. An empty ip means this sandbox's own address.
func OptionParentUpdate(cid string, name, ip string) SandboxOption {
	return func(sb *sandboxSpec) {
		for _, one := range hostNames(name) {
			sb.record.ParentUpdates = append(sb.record.ParentUpdates, cnm.ParentUpdate{ContainerID: cid, Name: one, IP: ip})
		}
	}
}

// OptionResolvConfPath sets the path of the sandbox's resolv.conf; by default the controller chooses one. Symbolic
// links are handled as for OptionHostsPath.
func OptionResolvConfPath(path string) SandboxOption {
	return func(sb *sandboxSpec) { sb.record.ResolvConfPath = path }
}

// OptionOriginResolvConfPath names the file from which the sandbox's resolv.conf is generated, instead of the host's
// resolv.conf.
func OptionOriginResolvConfPath(path string) SandboxOption {
	return func(sb *sandboxSpec) { sb.record.OriginResolvConfPath = path }
}

// OptionDNS adds a name server. If any is given, the sandbox does not inherit the host's name servers.
func OptionDNS(dns string) SandboxOption {
	return func(sb *sandboxSpec) { sb.record.DNS = append(sb.record.DNS, dns) }
}

// OptionDNSSearch adds a search domain. If any is given, the sandbox does not inherit the host's search domains.
func OptionDNSSearch(search string) SandboxOption {
	return func(sb *sandboxSpec) { sb.record.DNSSearch = append(sb.record.DNSSearch, search) }
}

// OptionDNSOptions adds a resolv.conf option. If any is given, the sandbox does not inherit the host's options.
func OptionDNSOptions(options string) SandboxOption {
	return func(sb *sandboxSpec) { sb.record.DNSOptions = append(sb.record.DNSOptions, options) }
}

// OptionUseDefaultSandbox makes the sandbox use the host's network namespace.
func OptionUseDefaultSandbox() SandboxOption {
	return func(sb *sandboxSpec) { sb.setNamespace(cnm.Namespace{Kind: cnm.HostNamespace}) }
}

// OptionUseExternalKey leaves the network namespace to another program, which creates it and passes it to SetKey later.
// If the OCI hook libnetwork-setkey re-executes this program for that, build the program with the tag dockerengine.
func OptionUseExternalKey() SandboxOption {
	return func(sb *sandboxSpec) { sb.setNamespace(cnm.Namespace{Kind: cnm.Awaited}) }
}

// OptionHandover makes another program, such as Docker, responsible for moving the interfaces into the container and
// for configuring their addresses and routes. The library creates each interface on the host, down and without
// addresses. The interface's name is in the Interface field of the endpoint's record. Once the other program has moved
// an interface, Repair does not restore it. Such a sandbox has no hosts file, resolv.conf or DNS server.
func OptionHandover() SandboxOption {
	return func(sb *sandboxSpec) { sb.setNamespace(cnm.Namespace{Kind: cnm.Handover}) }
}

// OptionNamespace makes the sandbox use the existing network namespace at path. The library never removes that
// namespace; the program that created it must do so. The sandbox has no hosts or resolv.conf file unless
// OptionHostsPath or OptionResolvConfPath is given. Repair deletes the sandbox once its namespace is gone.
func OptionNamespace(path string) SandboxOption {
	return func(sb *sandboxSpec) { sb.setNamespace(cnm.Namespace{Kind: cnm.Given, Path: path}) }
}

// OptionRecordWithJoin defers storing a sandbox created with OptionNamespace until an endpoint first joins it, which
// saves a store transaction; see CreateOptionRecordWithJoin. Other sandboxes have kernel state before any join, so they
// are always stored immediately.
func OptionRecordWithJoin() SandboxOption {
	return func(sb *sandboxSpec) { sb.recordWithJoin = true }
}

// OptionIngress is unsupported, and makes NewSandbox fail. The library creates the ingress sandbox itself; see
// NetworkOptionIngress.
func OptionIngress() SandboxOption {
	return func(sb *sandboxSpec) {
		sb.fail(unsupported("ingress sandbox: the library makes it with the ingress network"))
	}
}

// OptionLoadBalancer is unsupported, and makes NewSandbox fail. Services need no load balancer sandbox in this library.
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

// OptionPortMapping publishes container ports on the host. They are forwarded to the endpoint that provides the
// sandbox's IPv4 default route or, if there is none, its IPv6 default route. If another endpoint takes over that route,
// the host ports stay the same.
func OptionPortMapping(portBindings []types.PortBinding) SandboxOption {
	bindings, err := bindingsFrom(portBindings)
	return func(sb *sandboxSpec) {
		if err != nil {
			sb.fail(err)
		}
		sb.record.PortBindings = bindings
	}
}

// OptionGeneric sets values that Sandbox.Labels returns. They are stored as JSON, so after a restart they have the
// types that JSON decoding yields, such as float64 for numbers.
func OptionGeneric(generic map[string]interface{}) SandboxOption {
	generic = maps.Clone(generic)
	return func(sb *sandboxSpec) {
		if sb.record.Labels == nil {
			sb.record.Labels = make(map[string]any, len(generic))
		}
		maps.Copy(sb.record.Labels, generic)
	}
}

// ExternalKey passes a container's network namespace to a controller in another process on this machine. The sandbox
// must have been created with OptionUseExternalKey. Within the controller's own process, use Sandbox.SetKey.
type ExternalKey struct {
	// ControllerID is the result of NetworkController.ID, or its first 12 characters.
	ControllerID string
	ContainerID  string
	// Key is the absolute path of a network namespace, as the controller sees it, such as
	// /proc/PID/ns/net.
	Key string
	// ExecRoot is the controller's run-time directory. Empty means config.DefaultExecRoot.
	ExecRoot string
}

// Set sends the namespace's path to the controller, through the socket EXECROOT/libnetwork/CONTROLLER.sock. It returns
// an Unavailable error if no controller listens there. If the controller refuses the namespace, Set returns a Forbidden
// error with the controller's message.
func (k ExternalKey) Set(ctx context.Context) error {
	op := fmt.Sprintf("set key %q of %s", k.Key, quote("sandbox of container", k.ContainerID))
	if err := engine.CheckID(k.ControllerID); err != nil {
		return operationError(op, invalid("controller %q: want what its method ID returns, or the first 12 digits", k.ControllerID))
	}
	socket := setkey.Socket(cmp.Or(k.ExecRoot, config.DefaultExecRoot), k.ControllerID)
	return operationError(op, setkey.Send(ctx, socket, setkey.Request{ContainerID: k.ContainerID, Key: k.Key}))
}

// SetExternalKey calls ExternalKey.Set without a timeout.
func SetExternalKey(controllerID string, containerID string, key string, execRoot string) error {
	return ExternalKey{ControllerID: controllerID, ContainerID: containerID, Key: key, ExecRoot: execRoot}.Set(context.Background())
}

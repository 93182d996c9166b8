package cni

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os"
	"slices"
	"strings"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/runtimes/setting"
	"github.com/docker/libnetwork/internal/util/shellcmd"
)

// NetavarkCall is one invocation of the plugin by podman or netavark.
type NetavarkCall struct {
	// Arguments are the command-line arguments after the program's name. The first is the command: "create", "info",
	// "setup" or "teardown". The last two commands also take the path of the container's network namespace.
	Arguments []string
	// Environment returns the value of an environment variable, like os.Getenv.
	Environment func(name string) string
	// Input is the JSON request. Output receives the JSON response or error.
	Input  io.Reader
	Output io.Writer
	// Notes, if not nil, receives a line for each setting that was taken without effect.
	Notes io.Writer
	// Version is the plugin binary's version.
	Version string
}

// netavarkAPI is the version of the protocol between netavark and its plugins.
const netavarkAPI = "1.0.0"

// netavarkHostLink is the option of "podman run --network" that names the host's end of a veth pair.
const netavarkHostLink = "host_interface_name"

// labelPodman is the key of the label that holds podman's name for a container or a network.
const labelPodman = cnm.LabelPodmanName

// labelServer marks the endpoint whose setup reply gave podman the address of our DNS server. At most one endpoint of a
// container has this label.
const labelServer = "podman.dns"

// RunNetavark runs the netavark command in call.Arguments. It returns the process's exit status: 0 on success, or 1
// after writing an error to call.Output.
func RunNetavark(ctx context.Context, call NetavarkCall) int {
	answer, err := call.run(ctx)
	if err == nil && answer != nil {
		err = json.NewEncoder(call.Output).Encode(answer)
	}
	if err == nil {
		return 0
	}
	// If the write fails, the exit status still signals the error.
	_ = json.NewEncoder(call.Output).Encode(map[string]string{"error": coded(err).Error()})
	return 1
}

// run executes the command and returns the response, which may be nil.
func (call NetavarkCall) run(ctx context.Context) (any, error) {
	command, namespace := "", ""
	if len(call.Arguments) > 0 {
		command = call.Arguments[0]
	}
	switch command {
	case "info":
		return map[string]string{"version": call.Version, "api_version": netavarkAPI}, nil
	case "create":
	case "setup", "teardown":
		if len(call.Arguments) != 2 {
			return nil, invalid("%s: takes one argument, the path of a network namespace", command)
		}
		namespace = call.Arguments[1]
	default:
		return nil, invalid("command %q: want create, setup, teardown or info; this is a plugin for networks of podman, which starts it", command)
	}
	text, err := io.ReadAll(io.LimitReader(call.Input, largestInput+1))
	if err == nil && len(text) > largestInput {
		err = fmt.Errorf("is larger than %d bytes", largestInput)
	}
	if err != nil {
		return nil, invalid("%s: input: %s", command, err)
	}
	if call.rootless() {
		if command == "teardown" {
			return nil, nil // setup has attached nothing
		}
		return nil, invalid("rootless podman cannot use dnet networks, because its namespaces are hidden from the daemon; run podman as root")
	}
	ctx, cancel := context.WithTimeout(ctx, defaultLockTimeout)
	defer cancel()
	switch command {
	case "create":
		return call.create(ctx, text)
	case "setup":
		return call.setup(ctx, text, namespace)
	}
	return nil, teardown(ctx, text)
}

// rootless reports whether podman runs without root. The plugin then has user ID 0 in podman's user namespace, and only
// podman's variable tells it from root in a system container, where dnet works.
func (call NetavarkCall) rootless() bool {
	user := call.Environment("_CONTAINERS_ROOTLESS_UID")
	return user != "" && user != "0"
}

// netavarkContainer is the input of setup and teardown: a container and one of its networks.
type netavarkContainer struct {
	ID      string          `json:"container_id"`
	Name    string          `json:"container_name"`
	Network netavarkNetwork `json:"network"`
	Ports   []struct {
		Container uint16 `json:"container_port"`
		Host      uint16 `json:"host_port"`
		HostIP    string `json:"host_ip"`
		// Protocol may list several protocols, separated by commas.
		Protocol string `json:"protocol"`
		// Range is the number of consecutive ports to publish; 0 means one.
		Range uint16 `json:"range"`
	} `json:"port_mappings"`
	Attachment struct {
		Aliases   []string          `json:"aliases"`
		Interface string            `json:"interface_name"`
		IPs       []string          `json:"static_ips"`
		MAC       string            `json:"static_mac"`
		Options   map[string]string `json:"options"`
	} `json:"network_options"`
}

func decodeContainer(text []byte) (in netavarkContainer, _ error) {
	if err := json.Unmarshal(text, &in); err != nil {
		return in, invalid("input: %s", err)
	}
	if !validID(in.ID) || in.Name == "" || in.Network.Name == "" || !validInterface(in.Attachment.Interface) {
		return in, invalid("container %q with name %q, interface %q in network %q: want an id, and names", in.ID, in.Name, in.Attachment.Interface, in.Network.Name)
	}
	return in, nil
}

// teardown detaches a container from a network. It identifies the attachment by container ID and interface name alone,
// so it works even if the network was deleted or changed.
func teardown(ctx context.Context, text []byte) error {
	in, err := decodeContainer(text)
	if err != nil {
		return err
	}
	b, err := Process{}.openBackend(ctx, commandDelete, in.Network.minimalConfiguration())
	if err != nil {
		return err
	}
	return b.delete(ctx, key{in.ID, in.Attachment.Interface})
}

func (call NetavarkCall) setup(ctx context.Context, text []byte, namespace string) (any, error) {
	in, err := decodeContainer(text)
	if err != nil {
		return nil, err
	}
	c, err := in.configuration(namespace)
	if err != nil {
		return nil, err
	}
	if err := checkNamespace(namespace); err != nil {
		return nil, err
	}
	b, err := Process{}.openBackend(ctx, commandAdd, c)
	if err != nil {
		return nil, err
	}
	made, err := b.add(ctx)
	if err != nil {
		return nil, err
	}
	c.printNotes(call.Notes)
	return in.status(made), nil
}

// configuration converts netavark's input to the plugin's configuration, which describes the attachment and the network
// to create if it is missing.
func (in *netavarkContainer) configuration(namespace string) (*configuration, error) {
	c, err := in.Network.configuration()
	if err != nil {
		return nil, err
	}
	c.notes = nil // "podman network create" has shown the network's notes
	a := &c.attachment
	*a = attachment{
		container: in.ID, ifname: in.Attachment.Interface, netns: namespace, mac: in.Attachment.MAC, limits: in.Attachment.Options,
		podman: in.Name, nameless: !in.Network.DNS, servers: in.Network.DNSServers,
	}
	if name, given := a.limits[netavarkHostLink]; given {
		c.note("option %s=%s is ignored: dnet names the host's interfaces", netavarkHostLink, name)
		delete(a.limits, netavarkHostLink)
	}
	for _, name := range append([]string{in.Name}, in.Attachment.Aliases...) {
		a.alias(name)
	}
	for _, text := range in.Attachment.IPs {
		if why := a.address(text); why != "" {
			return nil, invalid("address %q: %s", text, why)
		}
	}
	for _, p := range in.Ports {
		var address netip.Addr
		if p.HostIP != "" {
			if address, err = netip.ParseAddr(p.HostIP); err != nil {
				return nil, invalid("published port %d: address %q of the host: want an IP address", p.Host, p.HostIP)
			}
		}
		if more := max(int(p.Range), 1) - 1; int(p.Container)+more > 65535 || int(p.Host)+more > 65535 {
			return nil, invalid("published port %d: a range of %d ports exceeds 65535", p.Host, p.Range)
		}
		for protocol := range strings.SplitSeq(cmp.Or(strings.ToLower(p.Protocol), "tcp"), ",") {
			m := httpapi.PortMapping{Protocol: protocol, ContainerPort: p.Container, HostIP: address, HostPort: p.Host, Held: true}
			if p.Range > 1 {
				m.ContainerPortEnd, m.HostPortEnd = p.Container+p.Range-1, p.Host+p.Range-1
			}
			a.ports = append(a.ports, m)
		}
	}
	if setting.OnLAN(c.network.Driver) && len(a.ports) > 0 {
		c.note("ports are not published on a %s network: connect to the container's own address there", c.network.Driver)
	}
	return c, nil
}

// netavarkStatus is the result of setup, which podman displays and writes into the container's resolv.conf and hosts.
type netavarkStatus struct {
	Search     []string                     `json:"dns_search_domains"`
	Servers    []string                     `json:"dns_server_ips"`
	Interfaces map[string]netavarkInterface `json:"interfaces"`
}

type netavarkInterface struct {
	MAC     string            `json:"mac_address"`
	Subnets []netavarkAddress `json:"subnets"`
}

type netavarkAddress struct {
	Address netip.Prefix `json:"ipnet"`
	Gateway *netip.Addr  `json:"gateway,omitempty"`
}

func (in *netavarkContainer) status(made httpapi.Endpoint) netavarkStatus {
	link := netavarkInterface{MAC: made.MAC, Subnets: []netavarkAddress{}}
	for _, address := range made.Addresses {
		out := netavarkAddress{Address: address}
		sameFamily := func(gateway netip.Addr) bool {
			return gateway.Is4() == address.Addr().Is4() && !gateway.IsUnspecified()
		}
		if i := slices.IndexFunc(made.Gateways, sameFamily); i >= 0 {
			out.Gateway = &made.Gateways[i]
		}
		link.Subnets = append(link.Subnets, out)
	}
	out := netavarkStatus{Search: []string{}, Servers: []string{}, Interfaces: map[string]netavarkInterface{in.Attachment.Interface: link}}
	if made.Labels[labelServer] != "" {
		out.Servers = append(out.Servers, resolver)
	}
	return out
}

// forPodman adjusts a connect request for a podman container. It lets only one endpoint report our DNS server, because
// podman removes a server from resolv.conf as soon as any network that reported it is disconnected.
func (a *attachment) forPodman(n *network, want *httpapi.NetworkConnect, sb *httpapi.Sandbox) {
	want.Labels[labelPodman], want.DNS, want.DisableResolution = a.podman, a.servers, a.nameless
	want.Labels[cnm.LabelRuntimeLabels] = cnm.LabelsPending // the daemon fetches the container's labels from podman later
	if _, err := os.Stat(cnm.PodmanSocket); errors.Is(err, os.ErrNotExist) {
		want.Labels[cnm.LabelRuntimeLabels] = cnm.LabelsUnavailable
	}
	a.placePorts(n, want, sb)
	known := sb != nil && slices.ContainsFunc(sb.Endpoints, func(e httpapi.Endpoint) bool { return e.Labels[labelServer] != "" })
	if !known && !a.nameless {
		want.Labels[labelServer] = resolver
	}
}

// placePorts decides where a podman container's ports are published. podman repeats them for each network, and they must
// survive when the container leaves the first one. So they normally belong to the sandbox, and follow its default route.
//
// A macvlan or ipvlan network cannot publish. It leaves the default route to the container's other networks, and if it
// is the first network, the ports go to the next one that can have them.
func (a *attachment) placePorts(n *network, want *httpapi.NetworkConnect, sb *httpapi.Sandbox) {
	want.Ports = nil
	publishes := func(e httpapi.Endpoint) bool { return len(e.Ports) > 0 }
	switch {
	case len(a.ports) == 0:
	case setting.OnLAN(n.Driver):
		want.Priority = -1
	case sb == nil:
		want.Sandbox.Ports = a.ports
	case !n.Internal && len(sb.Ports) == 0 && !slices.ContainsFunc(sb.Endpoints, publishes):
		want.Ports = a.ports
	}
}

// errNotThere returns the error for a podman network that refers to a missing network of the daemon.
func errNotThere(name string) error {
	return cnm.E("", cnm.NotFound, errors.New("network \""+name+"\": does not exist in the daemon; create it first: "+shellcmd.Line("dnet network create", name)))
}

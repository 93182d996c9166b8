package flows

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
)

// Verdict is what policies did with a flow.
type Verdict string

// Values of Verdict.
const (
	// Allowed means that no policy dropped the flow. It does not imply that the destination answered.
	Allowed Verdict = "allowed"
	Dropped Verdict = "dropped"
	// Audited flows would be dropped if their policies were enforced.
	Audited Verdict = "audited"
)

// Flow aggregates the connections from one source to one destination port that had the same verdict.
type Flow struct {
	From, To End
	// Protocol is the transport protocol, or zero if the flow is a DNS lookup. A lookup is recorded as a flow in two
	// cases: no policy allows the name, or the answer has records other than A and AAAA (see RecordType).
	Protocol   netstate.Protocol
	Port       uint16
	RecordType string
	Verdict    Verdict
	// Policies lists the policies that decided the verdict, as NAME.NETWORK. It is empty if no policy selects either
	// end.
	Policies    []string
	Count       uint64
	First, Last time.Time
	// Sequence is the value of a host-wide counter at the flow's last update. It serves as a cursor for
	// [Feature.Flows].
	Sequence uint64
}

// End is the source or destination of a flow. The values it points to are shared, and must not be changed.
type End struct {
	// Address is the IP address that this end used most recently; zero for a DNS lookup.
	Address netip.Addr
	// Container is the container at this end of the flow. It is nil if this end is the host or an external address.
	Container *Container
	// Host is true if the address belongs to this host: it is a network's gateway, or another host address that a DNS
	// name resolved to.
	Host bool
	// Network is the name of the container's network. Service is the name of a service in that network that has the
	// container as a backend.
	Network, Service string
	// Names are the DNS names that the flow's source looked up and that resolved to Address, the most recent first.
	Names []string
}

// IsDenied reports whether policies have stopped the flow.
func (f *Flow) IsDenied() bool { return f.Verdict == Dropped }

// Name returns the name of the container at this end, or else the DNS name that led to it, or "".
func (e End) Name() string {
	switch {
	case e.Container != nil:
		return e.Container.Name
	case len(e.Names) > 0:
		return e.Names[0]
	}
	return ""
}

// Container describes a container on any host, as it was when a flow was observed.
type Container struct {
	// Node is the ID of the container's host; ID and Name identify the container.
	Node, ID, Name string
	// shared is true if the container is on a cluster network.
	shared      bool
	memberships []membership
	// sandboxID is empty for a container of another host. isConfined is true if the sandbox has an allow-list.
	sandboxID  string
	isConfined bool
}

// membership is a container's endpoint in a network.
type membership struct {
	networkID, network string
	labels             map[string]string
}

// shortID is the length of an abbreviated container ID.
const shortID = 12

// containerOf returns a description of a sandbox's container. The description lists gateway networks only if the
// container is on no other network.
func containerOf(v *cnm.View, sb *cnm.Sandbox) *Container {
	members := v.Members(sb.ID)
	c := &Container{ID: sb.ContainerID, Name: cmp.Or(cnm.RuntimeName(sb, members), cnm.ShortenID(sb.ContainerID))}
	c.sandboxID, c.isConfined = sb.ID, sb.AllowList != nil
	var gateways []membership
	for _, ep := range members {
		n := v.Network(ep.NetworkID)
		if n == nil {
			continue
		}
		m := membership{n.ID, n.Name, cnm.LabelsOf(ep, sb)}
		if n.IsGateway() {
			gateways = append(gateways, m)
		} else {
			c.memberships = append(c.memberships, m)
		}
		c.shared = c.shared || n.Scope == cnm.Global
	}
	if len(c.memberships) == 0 {
		c.memberships = gateways
	}
	return c
}

// containerAt describes the container of another host's endpoint.
func containerAt(n *cnm.Network, p *cnm.RemoteEndpoint) *Container {
	c := &Container{Node: p.Node, ID: cmp.Or(p.Container, p.Name), shared: true, memberships: []membership{{n.ID, n.Name, p.Labels}}}
	c.Name = cmp.Or(cnm.RemoteName(p), cnm.ShortenID(c.ID))
	return c
}

func (c *Container) called(key string) bool {
	byPrefix := len(key) >= shortID && cnm.ShortenID(c.ID) != c.ID && strings.HasPrefix(c.ID, key)
	return key == c.Name || key == c.ID || byPrefix
}

// NetworksWith returns the names of the networks in which the container has all these labels.
func (c *Container) NetworksWith(labels map[string]string) (names []string) {
	for _, m := range c.memberships {
		if cnm.Selected(labels, m.labels) {
			names = append(names, m.network)
		}
	}
	return names
}

// pending reports whether the container's name and labels are still being fetched from its runtime.
func (c *Container) pending() bool {
	return slices.ContainsFunc(c.memberships, func(m membership) bool { return m.labels[cnm.LabelRuntimeLabels] == cnm.LabelsPending })
}

// labelsIn returns the container's labels in the named network, or nil if it is not on that network.
func (c *Container) labelsIn(network string) map[string]string {
	for _, m := range c.memberships {
		if m.network == network {
			return m.labels
		}
	}
	return nil
}

// Selector returns labels that a policy of the network can use to select the container: its user-defined labels, or
// else its Compose service, or else its name.
func (c *Container) Selector(network string) map[string]string {
	const project, service = "com.docker.compose.project", "com.docker.compose.service"
	all := c.labelsIn(network)
	out := maps.Clone(all)
	maps.DeleteFunc(out, func(key, value string) bool {
		// Keep only user-defined labels. Drop "maintainer" and keys that contain a dot, because container runtimes and
		// images set those.
		isUsers := key != cnm.LabelName && key != "maintainer" && !strings.Contains(key, ".")
		return !isUsers || cnm.IsDigest(value) || cnm.CheckSelector(map[string]string{key: value}) != nil
	})
	names := strings.Split(all[cnm.LabelName], "\n")
	switch {
	case len(out) > 0:
		return out
	case all[project] != "" && all[service] != "":
		return map[string]string{project: all[project], service: all[service]}
	case slices.Contains(names, c.Name):
		return map[string]string{cnm.LabelName: c.Name}
	case names[0] != "":
		return map[string]string{cnm.LabelName: names[0]}
	}
	return nil
}

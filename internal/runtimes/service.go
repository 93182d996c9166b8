package runtimes

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/runtimes/docker/server"
)

// labelOneOff marks the container of "docker compose run". It inherits its service's labels, but is no replica: Compose
// gives it neither the service's ports nor its name.
const labelOneOff = "com.docker.compose.oneoff"

func isOneOff(labels map[string]string) bool { return labels[labelOneOff] == "True" }

// service is the service that a container's labels declare. The zero value means none.
type service struct {
	name string
	// project is the container's Compose project, or empty.
	project string
	ports   []cnm.PortBinding
	// local keeps the ports on the container's host.
	local bool
	// dnsrr makes the service's name resolve to its backends.
	dnsrr bool
	// options holds the labels that set options of the whole service.
	options map[string]string
}

// readService parses a container's service labels into d.service. If the labels cannot be applied, it records the
// reason as a problem in d. The fromImage parameter lists the labels that the container inherited from its image. If
// the image could not be read, the "unread" parameter holds the error.
func (f *follower) readService(sb *cnm.Sandbox, c container, d *description, fromImage []string, unread error) {
	if isOneOff(c.Config.Labels) && !slices.Contains(fromImage, labelOneOff) {
		return
	}
	labels := maps.Clone(c.Config.Labels)
	maps.DeleteFunc(labels, func(key, _ string) bool { return !isServiceLabel(key) })
	var err error
	switch {
	case len(labels) == 0:
	case !slices.ContainsFunc(d.members, mayServe):
		d.complain("label %s needs a network that was created with -o network=NAME", labelService)
	case errors.Is(unread, errNotFound):
		err = errors.New("its image was deleted before the daemon could check that they do not come from it")
	case unread != nil:
		err = fmt.Errorf("cannot read its image: %w", unread)
	default:
		if d.service, err = parseService(labels, fromImage); err != nil {
			break
		}
		d.service.project = cnm.ProjectOf(c.Config.Labels)
		if _, backends := d.service.backends(f.Engine.View(), d.members); len(backends) == 0 {
			err = fmt.Errorf("label %q is %q, and the container is not connected to that network", labelService, d.service.name)
		}
	}
	if err != nil {
		d.complain("its service labels are not applied: %v", err)
	}
}

// mayServe reports whether an endpoint can be a service backend. An endpoint on a local network that Docker created
// cannot, because Docker's own DNS server resolves all names on such a network.
func mayServe(ep *cnm.Endpoint) bool { return ep.Labels[server.LabelPlugin] == "" || joined(ep) }

// backends selects which of a container's endpoints become backends of the service, and returns them in the order of
// [comparePublishers]. It also returns the service's name without any ".NETWORK" suffix.
func (s service) backends(v *cnm.View, members []*cnm.Endpoint) (name string, out []*cnm.Endpoint) {
	name, out = s.name, slices.Clone(members)
	// Leave out the automatic endpoint on the default gateway network. Containers of unrelated networks share that
	// network. For those containers, a service on the gateway network would shadow a service of the same name on their
	// own network.
	out = slices.DeleteFunc(out, func(ep *cnm.Endpoint) bool {
		n := v.Network(ep.NetworkID)
		return n == nil || !mayServe(ep) || (ep.Anonymous && n.IsGateway())
	})
	slices.SortFunc(out, func(a, b *cnm.Endpoint) int { return comparePublishers(v.Network(a.NetworkID), v.Network(b.NetworkID)) })
	if dot := strings.LastIndexByte(name, '.'); dot > 0 {
		if n := v.NetworkByName(name[dot+1:]); n != nil {
			return name[:dot], slices.DeleteFunc(out, func(ep *cnm.Endpoint) bool { return ep.NetworkID != n.ID })
		}
	}
	return name, out
}

// comparePublishers orders a container's networks, so that the first one publishes the service's ports: internal networks
// come last, cluster networks precede local networks, and the name breaks ties. Docker connects networks in any order, but
// all replicas must choose the same network.
func comparePublishers(a, b *cnm.Network) int {
	last := func(is bool) int { return map[bool]int{true: 1}[is] }
	return cmp.Or(
		cmp.Compare(last(a.Internal), last(b.Internal)),
		cmp.Compare(last(a.Scope != cnm.Global), last(b.Scope != cnm.Global)),
		cmp.Compare(a.Name, b.Name),
	)
}

// apply makes a container's eligible endpoints backends of the service. Only the first gets the service's published ports.
func (s service) apply(v *cnm.View, members []*cnm.Endpoint) {
	if s.name == "" {
		return
	}
	name, backends := s.backends(v, members)
	ports := s.ports
	for _, ep := range backends {
		ep.PublishLocal = s.local && len(ports) > 0
		ep.DNSRR = s.dnsrr
		ep.Service, ep.IngressPorts, ports = s.nameIn(v.Network(ep.NetworkID), name), ports, nil
		if ep.Service != name { // policies and the project's own containers still use that name
			ep.AddNames(name)
		}
	}
}

// nameIn returns the service's name in a network, which may be nil. Two projects never share a VIP, so the service gets a
// qualified name if another project owns the one in its label.
func (s service) nameIn(n *cnm.Network, labelled string) string {
	if n == nil {
		return labelled
	}
	return n.NameClaims.NameFor(s.project, labelled)
}

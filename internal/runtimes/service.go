package runtimes

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/docker/libnetwork/engine"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/runtimes/docker/server"
)

// Container labels that declare a service.
const (
	// labelService is the container label that makes the container a backend of a service. The value NAME applies to
	// all of the container's networks, and the value NAME.NETWORK to one network.
	labelService = "dnet.service"
	// labelPublish lists the service's published ports, separated by commas, in the syntax of --publish-service.
	labelPublish = labelService + ".publish"
	// labelCheck sets the service's health check, in the syntax of --check. Exec checks are not allowed.
	labelCheck = labelService + ".check"
	// labelFloating is the container label that enables floating addresses. If its value is "true", the host addresses
	// listed in labelPublish can move between hosts.
	labelFloating = labelService + ".floating"
	// labelPreferLocal sets the service's --prefer-local to "true" or "false".
	labelPreferLocal = labelService + ".prefer-local"
)

func isServiceLabel(key string) bool {
	return key == labelService || strings.HasPrefix(key, labelService+".")
}

// service is the service that a container's labels declare. The zero value means none.
type service struct {
	name  string
	ports []cnm.PortBinding
	check string
	// preferLocal is nil if the label is absent.
	preferLocal *bool
}

// readService parses a container's service labels into d.service. If the labels cannot be applied, it records the
// reason as a problem in d. The fromImage parameter lists the labels that the container inherited from its image. If
// the image could not be read, the "unread" parameter holds the error.
func (f *follower) readService(sb *cnm.Sandbox, c container, d *description, fromImage []string, unread error) {
	labels := maps.Clone(c.Config.Labels)
	maps.DeleteFunc(labels, func(key, _ string) bool { return !isServiceLabel(key) })
	var err error
	switch {
	case len(labels) == 0:
	case !slices.ContainsFunc(d.members, mayServe):
		if !slices.ContainsFunc(f.siblings(sb), joined) {
			d.complain("label %s needs a network that was created with -o network=NAME", labelService)
		}
	case errors.Is(unread, errNotFound):
		err = errors.New("its image was deleted before the daemon could check that they do not come from it")
	case unread != nil:
		err = fmt.Errorf("cannot read its image: %w", unread)
	default:
		if d.service, err = parseService(labels, fromImage); err != nil {
			break
		}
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

// parseService parses a container's service labels. It rejects service labels inherited from the image, because
// otherwise an image could open ports on every host.
func parseService(labels map[string]string, fromImage []string) (service, error) {
	for _, key := range slices.Sorted(maps.Keys(labels)) {
		if !slices.Contains([]string{labelService, labelPublish, labelCheck, labelFloating, labelPreferLocal}, key) {
			return service{}, fmt.Errorf("label %q is unknown; want %s, %s, %s, %s or %s", key, labelService, labelPublish, labelFloating, labelPreferLocal, labelCheck)
		}
		if slices.Contains(fromImage, key) {
			return service{}, fmt.Errorf("label %q comes from the image; set it on the container only", key)
		}
	}
	out := service{name: labels[labelService], check: labels[labelCheck]}
	if err := cnm.CheckHostName(out.name); err != nil {
		return service{}, fmt.Errorf("label %q: %w", labelService, err)
	}
	if _, is := labels[labelCheck]; is {
		// Reject health checks that run a program: a container label must not make the daemon execute anything on the
		// host.
		if _, err := cnm.ParseHealthCheck(out.check); err != nil || strings.HasPrefix(out.check, cnm.CheckByProgram) {
			return service{}, fmt.Errorf("label %q is %q; want tcp:PORT or http:PORT/PATH", labelCheck, out.check)
		}
	}
	if list, is := labels[labelPublish]; is {
		for text := range strings.SplitSeq(list, ",") {
			ports, err := engine.ParsePort(strings.TrimSpace(text))
			if err != nil {
				return service{}, fmt.Errorf("label %q: %w", labelPublish, err)
			}
			out.ports = append(out.ports, ports...)
		}
	}
	floating, err := booleanLabel(labels, labelFloating)
	if err != nil {
		return service{}, err
	}
	if floating != nil {
		if out.ports, err = cnm.Float(out.ports, *floating); err != nil {
			return service{}, fmt.Errorf("label %q: %w", labelFloating, err)
		}
	}
	if out.preferLocal, err = booleanLabel(labels, labelPreferLocal); err != nil {
		return service{}, err
	}
	return out, nil
}

// booleanLabel returns the value of a label, or nil if it is absent.
func booleanLabel(labels map[string]string, key string) (*bool, error) {
	text, is := labels[key]
	if !is {
		return nil, nil
	}
	value, err := strconv.ParseBool(text)
	if err != nil {
		return nil, fmt.Errorf("label %q is %q; want true or false", key, text)
	}
	return &value, nil
}

// backends selects which of a container's endpoints become backends of the service, and returns them in join order. It
// also returns the service's name without any ".NETWORK" suffix.
func (s service) backends(v *cnm.View, members []*cnm.Endpoint) (name string, out []*cnm.Endpoint) {
	name, out = s.name, slices.SortedFunc(slices.Values(members), func(a, b *cnm.Endpoint) int { return cmp.Compare(a.Order, b.Order) })
	// Leave out the automatic endpoint on the default gateway network. Containers of unrelated networks share that
	// network. For those containers, a service on the gateway network would shadow a service of the same name on their
	// own network.
	out = slices.DeleteFunc(out, func(ep *cnm.Endpoint) bool {
		n := v.Network(ep.NetworkID)
		return !mayServe(ep) || ep.Anonymous && n != nil && n.IsGateway()
	})
	if dot := strings.LastIndexByte(name, '.'); dot > 0 {
		if n := v.NetworkByName(name[dot+1:]); n != nil {
			return name[:dot], slices.DeleteFunc(out, func(ep *cnm.Endpoint) bool { return ep.NetworkID != n.ID })
		}
	}
	return name, out
}

// apply makes a container's eligible endpoints backends of the service. Only one endpoint gets the service's published
// ports: the first of them that joined the container.
func (s service) apply(v *cnm.View, members []*cnm.Endpoint) {
	if s.name == "" {
		return
	}
	name, backends := s.backends(v, members)
	ports := s.ports
	for _, ep := range backends {
		ep.Service, ep.IngressPorts, ports = name, ports, nil
	}
}

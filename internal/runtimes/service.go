package runtimes

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/docker/libnetwork/engine"
	"github.com/docker/libnetwork/internal/cnm"
)

// Container labels that declare a service.
const (
	// labelService is NAME for all of the container's networks, or NAME.NETWORK for one.
	labelService = "dnet.service"
	// labelPublish lists ports as --publish-service takes them, separated by commas.
	labelPublish = labelService + ".publish"
	// labelCheck is a health check as --check takes it, except exec.
	labelCheck = labelService + ".check"
)

func isServiceLabel(key string) bool {
	return key == labelService || strings.HasPrefix(key, labelService+".")
}

// service is what a container's labels declare. The zero service is none.
type service struct {
	name  string
	ports []cnm.PortBinding
	check string
}

// readService adds the declared service to a description, or the reason why there is none.
func (f *follower) readService(ctx context.Context, r *runtime, sb *cnm.Sandbox, c container, d *description) {
	labels := maps.Clone(c.Config.Labels)
	maps.DeleteFunc(labels, func(key, _ string) bool { return !isServiceLabel(key) })
	if len(labels) == 0 {
		return
	}
	if r == &f.docker && !joined(d.members[0]) {
		if !slices.ContainsFunc(f.siblings(sb), joined) {
			d.Problem = "label " + labelService + " needs a network that was created with -o network=NAME"
		}
		return
	}
	image, err := r.imageLabels(ctx, c.Image)
	if err == nil {
		d.service, err = parseService(labels, image)
	}
	if err != nil {
		d.Problem = "its service labels are not applied: " + err.Error()
	}
}

// parseService refuses labels that come from the image, which could otherwise open ports on every host.
func parseService(labels, image map[string]string) (service, error) {
	for _, key := range slices.Sorted(maps.Keys(labels)) {
		if key != labelService && key != labelPublish && key != labelCheck {
			return service{}, fmt.Errorf("label %q is unknown; want %s, %s or %s", key, labelService, labelPublish, labelCheck)
		}
		if value, is := image[key]; is && value == labels[key] {
			return service{}, fmt.Errorf("label %q comes from the image; set it on the container only", key)
		}
	}
	out := service{name: labels[labelService], check: labels[labelCheck]}
	if err := cnm.CheckHostName(out.name); err != nil {
		return service{}, fmt.Errorf("label %q: %w", labelService, err)
	}
	if _, is := labels[labelCheck]; is {
		// A label must not make the daemon run a program of the host.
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
	return out, nil
}

// backends returns the service's name without a network, and those of a container's endpoints that it is for, in the order of joining.
func (s service) backends(v *cnm.View, members []*cnm.Endpoint) (name string, out []*cnm.Endpoint) {
	name, out = s.name, slices.SortedFunc(slices.Values(members), func(a, b *cnm.Endpoint) int { return cmp.Compare(a.Order, b.Order) })
	// Containers of unrelated networks share the gateway network, where the service would shadow the real one.
	out = slices.DeleteFunc(out, func(ep *cnm.Endpoint) bool {
		n := v.Network(ep.NetworkID)
		return ep.Anonymous && n != nil && n.IsGateway()
	})
	if dot := strings.LastIndexByte(name, '.'); dot > 0 {
		if n := v.NetworkByName(name[dot+1:]); n != nil {
			return name[:dot], slices.DeleteFunc(out, func(ep *cnm.Endpoint) bool { return ep.NetworkID != n.ID })
		}
	}
	return name, out
}

// apply makes endpoints backends of the service. The one that joined first publishes the ports.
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

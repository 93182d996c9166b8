package doctor

import (
	"context"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/survey"
	"github.com/docker/libnetwork/internal/netstate"
)

// droppedSources reports addresses on containers' interfaces whose packets are dropped by the anti-spoofing source
// check.
func (x *examination) droppedSources(ctx context.Context, e *engine.Engine) (out []complaint) {
	allowed := make(map[string][]netip.Addr) // allowed source addresses, by the name of the veth pair's host end
	for _, intent := range x.Intents {
		if intent.Kind == netstate.Sender {
			allowed[intent.Link] = append(allowed[intent.Link], intent.Source)
		}
	}
	for _, sb := range x.Records.Sandboxes {
		checked := make(map[string][]netip.Addr) // the part of allowed that concerns the container's endpoints
		for _, ep := range x.Members[sb.ID] {
			for _, part := range x.Records.Parts(ep.Owner()) {
				for _, link := range part.Links {
					if sources := allowed[link.Name]; sources != nil {
						checked[link.Name] = sources
					}
				}
			}
		}
		if len(checked) == 0 || sb.NamespacePath() == "" {
			continue
		}
		// Find each interface by its peer on the host, because Docker renames the container's end.
		peers, err := survey.Exits(ctx, e.HostNamespace(), sb.NamespacePath())
		var space survey.Space
		if err == nil {
			space, err = survey.Look(ctx, sb.NamespacePath())
		}
		if err != nil {
			out = append(out, inform("", "cannot read the addresses of container %q: %v", sb.Called(), err))
		}
		for _, link := range space.Links {
			out = append(out, unlistedSources(sb.Called(), link, checked[peers[link.Name]])...)
		}
	}
	return out
}

func unlistedSources(container string, link survey.Link, allowed []netip.Addr) (out []complaint) {
	for _, prefix := range link.Addresses {
		if address := prefix.Addr(); allowed != nil && address.IsGlobalUnicast() && !slices.Contains(allowed, address) {
			out = append(out, warn("if the address is intended, reconnect the container with it in the endpoint option com.docker.network.endpoint.allowed_addresses",
				"container %q has the extra address %s on %s; the source check drops its packets", container, address, link.Name))
		}
	}
	return out
}

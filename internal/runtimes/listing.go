package runtimes

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/engine"
)

// list builds the listing of a container on a cluster network, for the read-only Docker API. A container whose labels cannot
// all be listed gets no listing. Otherwise a proxy might serve its site without, say, the label that requires a password.
func (d *description) list(v *cnm.View, c container, fromImage cnm.ImageLabels) {
	l := &cnm.Listing{
		ID: c.ID, Name: d.Name, Image: c.Config.Image, Created: reportedTime(c.Created), Started: reportedTime(c.State.StartedAt),
		FromImage: fromImage, Exposed: exposed(c, d.service.ports), Networks: make(map[string]string), Checked: c.State.Health.Status != "",
	}
	if len(c.Config.Labels) > 0 { // as it reads back from the store
		l.Labels = c.Config.Labels
	}
	for _, ep := range d.members {
		if n := v.Network(ep.NetworkID); n != nil && n.Scope == cnm.Global {
			l.Networks[n.ID] = cmp.Or(c.networkOf(ep), n.Name)
		}
	}
	switch err := l.Check(); {
	case len(l.Networks) == 0:
	case err != nil:
		d.complain("the read-only Docker API leaves it out: %v", err)
	default:
		d.Listing = l
	}
}

// reportedTime parses a timestamp from a runtime's API. It returns the zero time if text is empty or invalid.
func reportedTime(text string) time.Time {
	at, _ := time.Parse(time.RFC3339Nano, text)
	return at.UTC()
}

// networkOf returns the runtime's name for the network of an endpoint, or "". podman reports no endpoint IDs.
func (c container) networkOf(ep *cnm.Endpoint) string {
	own := cnm.Addresses(ep)
	for name, a := range c.NetworkSettings.Networks {
		if a.EndpointID == ep.Name || slices.Contains(own, a.IPAddress.Addr) || slices.Contains(own, a.GlobalIPv6Address.Addr) {
			return name
		}
	}
	return ""
}

// exposed returns a container's lowest exposed ports. As in Docker, a published port counts as exposed, also if the
// container's service publishes it.
func exposed(c container, published []cnm.PortBinding) (out []cnm.Port) {
	bindings := slices.Clone(published)
	for _, text := range slices.AppendSeq(slices.Collect(maps.Keys(c.Config.ExposedPorts)), maps.Keys(c.NetworkSettings.Ports)) {
		parsed, _ := engine.ParsePort(text) // an image may expose any text
		bindings = append(bindings, parsed[:min(len(parsed), cnm.MostExposed)]...)
	}
	for _, b := range bindings {
		for i := range min(b.Count(), cnm.MostExposed) {
			out = append(out, cnm.Port{Protocol: b.Protocol, Port: b.Port + uint16(i)})
		}
	}
	slices.SortFunc(out, func(a, b cnm.Port) int {
		return cmp.Or(cmp.Compare(a.Port, b.Port), cmp.Compare(a.Protocol, b.Protocol))
	})
	out = slices.Compact(out)
	return out[:min(len(out), cnm.MostExposed)]
}

// applyListing removes the listings that were made under earlier settings, without waiting for the runtimes. If the
// read-only Docker API is still on, the next inspection of each container creates a new listing.
func (f *follower) applyListing(ctx context.Context) {
	for _, sb := range f.Engine.View().Sandboxes() {
		l := sb.Runtime.Listing
		if l == nil {
			continue
		}
		tooTrusting := f.DistrustImages && len(l.Labels) > 0 && !l.FromImage.Distrusted
		if f.List && !tooTrusting {
			continue
		}
		err := f.Engine.EditContainer(ctx, sb, func(sb *cnm.Sandbox, _ []*cnm.Endpoint) { sb.Runtime.Listing = nil })
		if err != nil && !errors.Is(err, cnm.NotFound) {
			f.Log.Error("apply the setting dockerapi", "container", sb.Called(), "error", err)
		}
	}
}

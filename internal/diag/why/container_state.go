package why

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"
	"sync"

	"github.com/docker/libnetwork/engine"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/kernel/survey"
	"github.com/docker/libnetwork/internal/runtimes/containerstate"
)

// This file adds what a runtime knows about a container that is gone or not ready.

// maxInspected is the number of a service's backends whose state is shown.
const maxInspected = 3

// explainUnready adds a step for each of the first few backends that are not ready.
func (an annotator) explainUnready(ctx context.Context) {
	backends := an.trace.unready[:min(len(an.trace.unready), maxInspected)]
	states := make([]containerstate.Description, len(backends))
	var group sync.WaitGroup
	for i, b := range backends {
		group.Go(func() { states[i] = an.options.ContainerState(ctx, b.Host, diag.ContainerRef{EndpointID: b.ID}) })
	}
	group.Wait()

	for i, b := range backends {
		name := an.backendName(b)
		what := diag.Plain(b.Reason)
		if state := states[i]; state.Cause != "" || what == "" {
			what = cmp.Or(state.Text, "its host does not answer")
		} else if state.Text != "" {
			what += "; " + state.Text
		}

		an.trace.note(fmt.Sprintf("container %q%s", name, an.onHostSuffix(b.Host)), what)
		an.trace.advice = cmp.Or(an.adviceForState(states[i].Cause, name, b.Host), an.trace.advice)
	}
}

// backendName returns the name of a backend's container.
func (an annotator) backendName(b cnm.Backend) string {
	for _, address := range b.Addresses {
		if c, known := an.containerAt(address); known {
			return c.name
		}
	}
	return engine.ShortID(b.ID)
}

// explainGone adds a step about the container that last had the name or address at which the trace has ended.
func (an annotator) explainGone(ctx context.Context) {
	if an.trace.gone == nil {
		return
	}

	d := *an.trace.gone
	what, advice := an.describeGone(ctx, d)
	an.trace.advice = advice
	for successor := range cnm.DirectoryOf(an.options.Engine.View(), d.NetworkID).ContainersCalled(d.Name) {
		if len(successor.Addresses) > 0 && !slices.Contains(successor.Addresses, an.packet.destination) {
			what = fmt.Sprintf("%s; that name now has the address %s%s",
				an.departureText(d), successor.Addresses[0], an.onHostSuffix(successor.Host))
			an.trace.advice = fixStaleAddress
		}
	}
	an.trace.note(an.describeNetwork(d.NetworkID), what)
}

const fixStaleAddress = "if the client keeps an address that it has resolved once, as nginx does, reload it"

// noteStaleAddress adds a step if the sender's neighbour table has an address that the name used to have. A proxy such
// as nginx may still be using that address.
func (an annotator) noteStaleAddress(name string) {
	if an.packet.from != placeContainer {
		return
	}

	var stale netip.Addr
	d, found := an.findDeparture(func(d cnm.Departure) bool {
		i := slices.IndexFunc(an.packet.senderNamespace.Neighbors, func(n survey.Neighbor) bool {
			return slices.Contains(d.Addresses, n.Address)
		})
		if i < 0 || !an.hadName(d, name) {
			return false
		}
		stale = an.packet.senderNamespace.Neighbors[i].Address
		_, taken := an.containerAt(stale)
		return !taken
	})

	if found {
		what := fmt.Sprintf("it has also used %s, which %q had until %s; %s",
			stale, name, an.departureText(d), fixStaleAddress)
		an.trace.note(an.packet.describeSender(), what)
	}
}

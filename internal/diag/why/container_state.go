package why

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/runtimes/containerstate"
)

// This file adds what a runtime knows about a container that is gone or not ready.

// maxInspected is the number of a service's backends whose state is shown.
const maxInspected = 3

// explainUnready asks the runtimes about the first few backends that are not ready, and adds a step for each. If a
// backend's state calls for specific advice, that replaces the trace's advice.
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
		what := describeUnready(diag.Plain(cnm.DescribeReason(b.Reason)), states[i])
		an.trace.note(fmt.Sprintf("container %q%s", name, an.onHostSuffix(b.Host)), what)
		an.trace.advice = cmp.Or(an.adviceForState(states[i].Cause, name, b.Host), an.trace.advice)
	}
}

// describeUnready combines dnet's reason why a backend is not ready with the state that its runtime reports. Either may
// be empty. If the runtime knows the cause, its text replaces the reason.
func describeUnready(reason string, reported containerstate.Description) string {
	switch {
	case reported.Cause != "" || reason == "":
		return cmp.Or(reported.Text, "its host does not answer")
	case reported.Text != "":
		return reason + "; " + reported.Text
	}
	return reason
}

// backendName returns the name of a backend's container.
func (an annotator) backendName(b cnm.Backend) string {
	for _, address := range b.Addresses {
		if c, found := an.containerAt(address); found {
			return c.name
		}
	}
	return engine.ShortID(b.ID)
}

// explainGone adds a step about the container that last had the name or address at which the trace has ended. If the
// user's destination "to" is an address, and a new container has taken over the name with another one, the step says so
// instead of why the old one left. Either way, it replaces the trace's advice.
func (an annotator) explainGone(ctx context.Context, to string) {
	if an.trace.gone == nil {
		return
	}

	departure := *an.trace.gone
	what, advice := an.describeGone(ctx, departure)
	an.trace.advice = advice

	// A name that has just resolved to nothing and has an address again belongs to a container that keeps restarting.
	_, notAddress := netip.ParseAddr(strings.Trim(to, "[]"))
	directory := cnm.DirectoryOf(an.options.Engine.View(), departure.NetworkID)
	for successor := range directory.ContainersCalled(departure.Name) {
		if notAddress == nil && len(successor.Addresses) > 0 && !slices.Contains(successor.Addresses, an.packet.destination) {
			what = fmt.Sprintf("%s; that name now has the address %s%s",
				an.departureText(departure), successor.Addresses[0], an.onHostSuffix(successor.Host))
			an.trace.advice = fixStaleAddress
		}
	}
	an.trace.note(an.describeNetwork(departure.NetworkID), what)
}

const fixStaleAddress = "if the client keeps an address that it has resolved once, as nginx does, reload it"

// noteStaleAddress adds a step if the sender's neighbour table has an address that the name used to have. A proxy such
// as nginx may still be using that address.
func (an annotator) noteStaleAddress(name string) {
	if an.packet.from != placeContainer {
		return
	}

	departure, found := an.findDeparture(func(d cnm.Departure) bool {
		address, contacted := an.findSenderNeighbor(d.Addresses)
		if !contacted || !an.hadName(d, name) {
			return false
		}
		_, reassigned := an.containerAt(address)
		return !reassigned
	})

	if found {
		stale, _ := an.findSenderNeighbor(departure.Addresses)
		what := fmt.Sprintf("it has also used %s, which %q had until %s; %s",
			stale, name, an.departureText(departure), fixStaleAddress)
		an.trace.note(an.packet.describeSender(), what)
	}
}

// findSenderNeighbor returns the first address in the sender's neighbour table that is one of the given addresses.
func (an annotator) findSenderNeighbor(addresses []netip.Addr) (netip.Addr, bool) {
	for _, neighbor := range an.packet.senderNamespace.Neighbors {
		if slices.Contains(addresses, neighbor.Address) {
			return neighbor.Address, true
		}
	}
	return netip.Addr{}, false
}

// noteStaleView adds a step to a trace that has failed, if this host has no quorum, and so knows only where the other hosts'
// containers were before that. It replaces advice that rests on this knowledge, or on none.
func (an annotator) noteStaleView() {
	state := diag.ClusterStateOf(an.options.Engine)
	restsOnView := an.trace.gone != nil ||
		slices.Contains([]string{adviceUnexplained, adviceRefused, adviceDoctorOnBoth, adviceListContainers, adviceListStopped}, an.trace.advice)
	if !state.Member || state.Quorum() || an.trace.outcome.String() == httpapi.OutcomeArrives {
		return
	}

	an.trace.note(diag.PlaceHost, "it does not reach the cluster store, so its view of other hosts is stale: "+
		"their containers may have moved, or have other addresses by now")
	if restsOnView {
		an.trace.advice = "restore this host's quorum first: dnet doctor"
	}
}

package diag

// What to do, or to ask next, when a packet does not arrive.
const (
	whoHas   = "list the containers' addresses and ports: dnet ps"
	letTalk  = "re-create the network without com.docker.network.bridge.enable_icc=false"
	askAgain = "retry: the container may have moved"
)

// drop ends the packet's way, and says what to do about it or to ask next.
func (w *walk) drop(where, what, rule, next string) {
	w.step(where, what, rule, drop)
	w.next = next
}

// asContainer says who reaches what only containers of a network reach.
func asContainer(network string) string {
	return "use a container on the network as the source (dnet ps --filter network=" + network + " lists them)"
}

// wayOutside says how the sender gets a way out that it does not have.
func (w *walk) wayOutside() string {
	name := "CONTAINER"
	if w.container != nil {
		name = w.container.Called()
	}
	return "connect it to a network with a route to the destination: dnet network connect NETWORK " + name
}

func (w *walk) routeOfHost() string {
	return "check the host's routes: ip route get " + w.destination.String()
}

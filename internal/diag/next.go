package diag

// What to do, or to ask next, when a packet does not arrive.
const (
	whoHas   = "see which container has which address and ports: dnet ps"
	letTalk  = "make the network without com.docker.network.bridge.enable_icc=false"
	askAgain = "ask again: the container may be elsewhere now"
)

// drop ends the packet's way, and says what to do about it or to ask next.
func (w *walk) drop(where, what, rule, next string) {
	w.step(where, what, rule, drop)
	w.next = next
}

// asContainer says who reaches what only containers of a network reach.
func asContainer(network string) string {
	return "ask as a container of the network, which dnet ps --filter network=" + network + " shows"
}

// wayOutside says how the sender gets a way out that it does not have.
func (w *walk) wayOutside() string {
	name := "CONTAINER"
	if w.container != nil {
		name = w.container.Called()
	}
	return "connect it to a network that has a way there: dnet network connect NETWORK " + name
}

func (w *walk) routeOfHost() string {
	return "see the host's routes: ip route get " + w.destination.String()
}

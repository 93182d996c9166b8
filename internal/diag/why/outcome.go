package why

import (
	"github.com/docker/libnetwork/httpapi"
)

// outcome is the result of a trace so far: how the packet ends, and how certain that is.
type outcome struct {
	end       end
	certainty certainty
}

// end is the place where a traced packet ends.
type end int

const (
	// stopped means that the packet is dropped, or that the trace has not reached a destination yet.
	stopped end = iota
	// closedHostPort means that the packet is for a host port that is neither published nor open.
	closedHostPort
	// closedContainerPort means that the packet reaches a container in which no process listens on the port.
	closedContainerPort
	// leftHost means that the packet leaves the host, and is not followed further.
	leftHost
	// arrived means that the packet reaches its destination.
	arrived
)

// certainty says how sure a trace's result is. Steps can only make it less sure, except that a failed test connection
// settles the result.
type certainty int

const (
	certain certainty = iota
	// doubtful means that one step may drop the packet. If another step certainly drops it, the outcome is still
	// "dropped".
	doubtful
	// untraceable means that the packet may take a path that the trace does not model.
	untraceable
)

// passes reports whether the network delivers the packet, which httpapi.Explanation calls Allowed. A closed container
// port counts: the path works, and only the server is missing. A closed host port does not: the port is not published,
// so no path to a container exists, and the trace ends with a drop before it evaluates the host's input chains.
func (o outcome) passes() bool {
	return o.end == arrived || o.end == leftHost || o.end == closedContainerPort
}

// noListener reports whether the packet ends at a port on which no process listens.
func (o outcome) noListener() bool { return o.end == closedContainerPort || o.end == closedHostPort }

// weaken makes a certain outcome doubtful. An untraceable outcome stays untraceable.
func (o *outcome) weaken() {
	if o.certainty == certain {
		o.certainty = doubtful
	}
}

// String returns the value for httpapi.Explanation.Outcome.
func (o outcome) String() string {
	switch {
	case o.certainty == untraceable, o.certainty == doubtful && o.passes():
		return httpapi.OutcomeUnknown
	case o.noListener():
		return httpapi.OutcomeUnheard
	case o.passes():
		return httpapi.OutcomeArrives
	}
	return httpapi.OutcomeDropped
}

package survey

import (
	"maps"
	"slices"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/agent"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
)

// AnyPort stands in Expectation.Former for ports that differ between a service's containers, or that it no longer declares.
const AnyPort = "any"

// Expectation says where a service's new containers on a host have to listen. Ports are written as in "80/tcp".
type Expectation struct {
	// IsSuccessor is true if the ports of the predecessors are known, even if they have none.
	IsSuccessor bool
	// Former has the ports on which the predecessors have listened, and Declared those of them that the Compose file
	// publishes or exposes.
	Former, Declared []string
	// IsOwed is true if Former is from before a deployment that has failed. It then also holds for the present containers.
	IsOwed bool
	// Published has the container ports that the service publishes, unless IsSuccessor is true.
	Published []string
}

// MustListen reports whether a container fails by not listening.
func (e Expectation) MustListen() bool { return len(e.Former) > 0 }

// FindMissing returns what a container has yet to listen on, such as "port 80/tcp" or "any port", or "" if it listens as
// expected. exposed has the ports that it exposes, including those of its image.
func (e Expectation) FindMissing(listening []agent.Port, exposed map[string]struct{}) string {
	ports := lists.Map(listening, agent.Port.String)

	if !e.MustListen() {
		if len(e.Published) == 0 || len(lists.Intersect(e.Published, ports)) > 0 {
			return ""
		}
		return "port " + e.Published[0]
	}

	required := lists.Intersect(e.Former, slices.AppendSeq(slices.Clone(e.Declared), maps.Keys(exposed)))
	for _, port := range required {
		if !slices.Contains(ports, port) {
			return "port " + port
		}
	}

	if len(required) == 0 && !slices.ContainsFunc(listening, func(port agent.Port) bool { return !port.MayBeClient() }) {
		return "any port"
	}

	return ""
}

package readiness

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/agent"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/versions"
)

// Expect returns where a service's new containers on a host have to listen. Their predecessors are the containers that
// ran on that host when the command began, or else those on the other hosts.
func (r *Rules) Expect(h *survey.Facts, service string) survey.Expectation {
	if r.project.IsJob(service) {
		return survey.Expectation{}
	}

	definition := r.project.Services[service]
	declared := declaration{Ports: definition.Ports, Expose: definition.Expose}

	expected := survey.Expectation{Former: r.found.Record.Of(service).Listening[h.ID]}
	expected.IsOwed = expected.MustListen()

	predecessors := r.listPredecessors(h, service)
	expected.IsSuccessor = expected.IsOwed || len(predecessors) > 0
	if !expected.IsOwed {
		expected.Former = findCommonPorts(predecessors, declared)
	}

	expected.Former = lists.Map(expected.Former, func(port string) string {
		if !declared.has(port) && r.hasDeclared(service, port) { // the image may still expose it
			return survey.AnyPort
		}
		return port
	})
	expected.Declared = lists.Filter(expected.Former, declared.has)

	if !expected.IsSuccessor {
		expected.Published = lists.Filter(declared.listPublished(), func(port string) bool { return !strings.HasSuffix(port, "/sctp") })
	}

	return expected
}

// listPredecessors returns the listening ports of each predecessor of a service's containers on a host.
func (r *Rules) listPredecessors(h *survey.Facts, service string) [][]agent.Port {
	var own, others [][]agent.Port

	for _, surveyed := range r.found.ListedHosts() {
		for _, c := range surveyed.ContainersOf(r.project, service) {
			if ports, isKnown := surveyed.Listening[c.ID]; isKnown && surveyed.Name == h.Name {
				own = append(own, ports)
			} else if isKnown {
				others = append(others, ports)
			}
		}
	}

	if len(own) > 0 {
		return own
	}

	return others
}

// findCommonPorts returns the ports on which all of some containers listen. It returns none if one does not listen at all.
func findCommonPorts(containers [][]agent.Port, declared declaration) (common []string) {
	for i, listening := range containers {
		served := lists.Filter(listening, func(port agent.Port) bool { return !port.MayBeClient() || declared.has(port.String()) })
		if len(served) == 0 {
			return nil
		}

		if ports := lists.Map(served, agent.Port.String); i == 0 {
			common = ports
		} else if common = lists.Intersect(common, ports); len(common) == 0 {
			common = []string{survey.AnyPort}
		}
	}

	return common
}

// hasDeclared reports whether a recorded version of a service has published or exposed a port.
func (r *Rules) hasDeclared(service, port string) bool {
	return slices.ContainsFunc(r.found.Record.VersionsOf(service), func(version *versions.Version) bool {
		var declared declaration
		_ = json.Unmarshal(version.Definition["ports"], &declared.Ports) // either key may be absent
		_ = json.Unmarshal(version.Definition["expose"], &declared.Expose)

		return declared.has(port)
	})
}

// declaration has the keys "ports" and "expose" of a service.
type declaration struct {
	Ports  []types.ServicePortConfig
	Expose []string
}

func (d declaration) listPublished() []string {
	return lists.Map(d.Ports, func(port types.ServicePortConfig) string {
		return fmt.Sprintf("%d/%s", port.Target, cmp.Or(port.Protocol, "tcp"))
	})
}

// has reports whether a container port such as "80/tcp" is published or exposed.
func (d declaration) has(port string) bool {
	number, _, protocol := parsePortRange(port)

	return slices.Contains(d.listPublished(), port) || slices.ContainsFunc(d.Expose, func(exposed string) bool {
		first, last, exposedProtocol := parsePortRange(exposed)
		return number > 0 && first <= number && number <= last && exposedProtocol == protocol
	})
}

// parsePortRange parses a text such as "80" or "8000-8010/udp". A number that is invalid becomes 0.
func parsePortRange(text string) (first, last int, protocol string) {
	numbers, protocol, _ := strings.Cut(text, "/")
	from, to, _ := strings.Cut(numbers, "-")
	first, _ = strconv.Atoi(from)
	last, _ = strconv.Atoi(cmp.Or(to, from))

	return first, last, cmp.Or(strings.ToLower(protocol), "tcp")
}

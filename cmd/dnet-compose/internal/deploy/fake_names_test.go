package deploy

import (
	"encoding/json"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/httpapi"
)

// fakeNames is what the daemons know about reservations and superseded data.
type fakeNames struct {
	// reservations has those of each service, by NAME.NETWORK. superseded has the list of each network.
	reservations map[string][]httpapi.Reservation
	superseded   map[string][]httpapi.Supersession
}

// serveNames answers a request to a host's dnet. The status is 0 if serveDaemon has to.
func (s *fakeSite) serveNames(h *fakeHost, r *http.Request, body []byte) (status int, reply any) {
	names := s.names
	parts := append(strings.Split(r.URL.Path[1:], "/"), "", "", "")
	kind, name, topic, owner := parts[0], parts[1], parts[2], parts[3]

	if c := h.container(name); kind == "endpoints" && c != nil && c.isDetached {
		return 404, nil
	}

	switch strings.TrimSpace(r.Method + " " + kind + " " + topic) {
	case "GET networks":
		return 200, s.listOverlays()
	case "GET balanced-services":
		return 200, s.listReserved()
	case "DELETE networks":
		delete(names.superseded, name)
	case "DELETE balanced-services":
		s.note("service %s is deleted", name)
		delete(names.reservations, name)
		return 200, nil
	case "DELETE balanced-services reservations":
		names.reservations[name] = slices.DeleteFunc(names.reservations[name], func(r httpapi.Reservation) bool { return r.Owner == owner })
		return 200, nil
	case "POST networks reservations":
		var in httpapi.ServiceReserve
		s.must(json.Unmarshal(body, &in))
		s.note("reserve %s", in.Service)
		id := in.Service + "." + name
		others := slices.DeleteFunc(names.reservations[id], func(r httpapi.Reservation) bool { return r.Owner == in.Owner })
		names.reservations[id] = append(others, in.Reservation)
		return 200, nil
	case "POST networks superseded":
		var in httpapi.SupersededUpdate
		s.must(json.Unmarshal(body, &in))
		names.superseded[name] = in.Superseded
		s.note("superseded: [%s]", names.describeSuperseded())
		s.stopSuperseded()
		return 200, nil
	}

	return 0, nil
}

// isSuperseded reports whether the daemon of a container's host keeps it from running.
func (s *fakeSite) isSuperseded(h *fakeHost, c *fakeContainer) bool {
	return slices.ContainsFunc(s.names.superseded[c.project()+"_default"], func(entry httpapi.Supersession) bool {
		return entry.Host == h.id() && entry.Labels[project.LabelComposeService] == c.service()
	})
}

func (s *fakeSite) stopSuperseded() {
	for _, h := range s.hosts {
		for _, c := range h.containers {
			if !h.off && s.isSuperseded(h, c) {
				h.stop(c)
			}
		}
	}
}

// listOverlays returns the overlays that a command has created, or the plugin for a host's Docker.
func (s *fakeSite) listOverlays() (out []httpapi.Network) {
	exists := maps.Clone(s.networks)
	for _, h := range s.hosts {
		for _, n := range h.networks {
			exists[n.OverlayName()] = true
		}
	}
	delete(exists, "")

	for name := range exists {
		out = append(out, httpapi.Network{ID: name, Name: name, Superseded: s.names.superseded[name]})
	}
	return out
}

// listReserved returns the services that have backends or reservations.
func (s *fakeSite) listReserved() []httpapi.BalancedService {
	byID := map[string]httpapi.BalancedService{}
	for _, service := range s.balanced() {
		service.ID = service.Name + "." + service.Network
		byID[service.ID] = service
	}

	for id, reservations := range s.names.reservations {
		if service := byID[id]; len(reservations) > 0 {
			service.ID = id
			service.Name, service.Network, _ = strings.Cut(id, ".")
			service.Reservations = reservations
			byID[id] = service
		}
	}

	return slices.Collect(maps.Values(byID))
}

// describeReservations lists the reservations as SERVICE:OWNER, each followed by its links.
func (n *fakeNames) describeReservations() string {
	var words []string
	for _, id := range slices.Sorted(maps.Keys(n.reservations)) {
		name, _, _ := strings.Cut(id, ".")
		for _, r := range n.reservations[id] {
			words = slices.Concat(words, []string{name + ":" + r.Owner}, r.Links)
		}
	}

	return strings.Join(words, " ")
}

// describeSuperseded lists the entries as SERVICE@HOST.
func (n *fakeNames) describeSuperseded() string {
	var words []string
	for _, entries := range n.superseded {
		for _, entry := range entries {
			words = append(words, entry.Labels[project.LabelComposeService]+"@"+entry.Host)
		}
	}
	slices.Sort(words)

	return strings.Join(words, " ")
}

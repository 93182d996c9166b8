package deploy

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/test/deploy/story"
)

// fakeNames is what the daemons know about reservations and superseded data.
type fakeNames struct {
	// reservations has those of each service, by NAME.NETWORK. superseded has the list of each network.
	reservations map[string][]httpapi.Reservation
	superseded   map[string][]httpapi.Supersession
	// kept and holds have the lists of each network. The project owns the names that it keeps.
	kept  map[string][]httpapi.KeptName
	holds map[string][]httpapi.Hold
	// losesAddresses makes new containers miss the addresses that are kept for them.
	losesAddresses bool
	// stoppedHeld lists the services whose containers were held when they got their stop signals, as HOST/SERVICE.
	stoppedHeld []string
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
		delete(names.kept, name)
	case "POST networks names":
		var in httpapi.NamesUpdate
		s.must(json.Unmarshal(body, &in))
		return 200, s.updateNames(name, in)
	case "POST networks holds":
		var in httpapi.HoldsUpdate
		s.must(json.Unmarshal(body, &in))
		for i := range in.Holds {
			in.Holds[i].Project, in.Holds[i].Until = in.Project, time.Now().Add(time.Duration(in.Seconds)*time.Second)
		}
		names.holds[name] = in.Holds
		return 200, nil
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
		n := httpapi.Network{ID: name, Name: name, Superseded: s.names.superseded[name], KeptNames: s.names.kept[name], Holds: s.names.listHolds(name)}
		for _, entry := range n.KeptNames {
			n.Names = append(n.Names, httpapi.NameClaim{Name: entry.Names[0], Projects: []string{entry.Project}})
		}
		slices.SortFunc(n.Names, func(a, b httpapi.NameClaim) int { return strings.Compare(a.Name, b.Name) })
		out = append(out, n)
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

// updateNames keeps and drops names. Like the daemon, it prefers the address of a running container.
func (s *fakeSite) updateNames(network string, in httpapi.NamesUpdate) []httpapi.KeptName {
	kept := slices.DeleteFunc(slices.Clone(s.names.kept[network]), func(entry httpapi.KeptName) bool {
		return entry.Project == in.Project && slices.Contains(slices.Concat(in.Drop, in.Release), entry.Names[0])
	})

	for _, entry := range in.Keep {
		entry.Project = in.Project
		isSame := func(other httpapi.KeptName) bool {
			return other.Project == in.Project && other.Names[0] == entry.Names[0]
		}

		entry.Addresses = []netip.Addr{netip.AddrFrom4([4]byte{10, 1, 0, byte(len(kept) + 1)})}
		if i := slices.IndexFunc(kept, isSame); i >= 0 {
			entry.Addresses = kept[i].Addresses
		}
		for _, h := range s.hosts {
			for _, c := range h.containers {
				if address := c.NetworkSettings.Networks[network].IPAddress; !h.off && c.service() == entry.Names[0] && c.listens() && address != "" {
					entry.Addresses = []netip.Addr{netip.MustParseAddr(address)}
				}
			}
		}
		kept = append(slices.DeleteFunc(kept, isSame), entry)
	}

	s.names.kept[network] = kept
	return kept
}

// chooseAddress returns the address of a service's new container.
func (s *fakeSite) chooseAddress(network, service string, serial int) string {
	for _, entry := range s.names.kept[network] {
		if entry.Names[0] == service && entry.Service == "" && !s.names.losesAddresses {
			return entry.Addresses[0].String()
		}
	}

	return fmt.Sprintf("10.0.%d.%d", serial/256, serial%256)
}

// listHolds returns the holds of a network that have not expired.
func (n *fakeNames) listHolds(network string) []httpapi.Hold {
	return slices.DeleteFunc(slices.Clone(n.holds[network]), func(h httpapi.Hold) bool { return !h.Until.After(time.Now()) })
}

// noteStop records whether a container that gets its stop signal is held.
func (n *fakeNames) noteStop(h *fakeHost, c *fakeContainer) {
	if slices.ContainsFunc(n.listHolds(story.Name+"_default"), func(hold httpapi.Hold) bool { return hold.Endpoint == c.ID }) {
		n.stoppedHeld = append(n.stoppedHeld, h.name+"/"+c.service())
	}
}

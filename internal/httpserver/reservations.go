package httpserver

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/engine"
)

// reservationRoutes returns the routes with which a project keeps its VIPs and its names, and keeps those from superseded data.
func reservationRoutes() []route {
	return []route{
		{
			method: "POST", path: "/networks/{network}/reservations", summary: "keep a service and its VIP without backends; creates the service if needed",
			in: body[httpapi.ServiceReserve], status: 200, handle: (*Server).reserveService,
		},
		{
			method: "DELETE", path: "/balanced-services/{service}/reservations/{owner}", summary: "end an owner's reservation of a service",
			status: 200, handle: (*Server).releaseService,
		},
		{
			method: "POST", path: "/networks/{network}/superseded", summary: "replace an owner's list of the containers that run on superseded data",
			in: body[httpapi.SupersededUpdate], status: 200, handle: (*Server).setSuperseded,
		},
		{
			method: "POST", path: "/networks/{network}/names", summary: "claim, keep, take over or release the names of a Compose project's services",
			in: body[httpapi.NamesUpdate], out: []httpapi.KeptName{}, status: 200, handle: (*Server).updateNames,
		},
		{
			method: "POST", path: "/networks/{network}/holds", summary: "replace a Compose project's list of the containers for whose successors new connections wait",
			in: body[httpapi.HoldsUpdate], status: 200, handle: (*Server).setHolds,
		},
	}
}

func (s *Server) reserveService(r *request) (any, error) {
	in := r.body.(*httpapi.ServiceReserve)
	n, err := s.network(r.Context(), r.PathValue("network"))
	if err != nil {
		return nil, err
	}

	err = s.engine.ReserveService(r.Context(), n, in.Service, cnm.Reservation(in.Reservation))
	return nil, cnm.Wrap("reserve "+quote("service", in.Service+"."+n.Name), err)
}

func (s *Server) releaseService(r *request) (any, error) {
	n, one, err := s.balanced(r.Context(), r.PathValue("service"))
	if err != nil {
		return nil, err
	}

	err = s.engine.ReleaseService(r.Context(), n, one.ID, r.PathValue("owner"))
	return nil, cnm.Wrap("release "+quote("service", one.Names[0]+"."+n.Name), err)
}

func (s *Server) setSuperseded(r *request) (any, error) {
	in := r.body.(*httpapi.SupersededUpdate)
	n, err := s.network(r.Context(), r.PathValue("network"))
	if err != nil {
		return nil, err
	}

	var all []cnm.Supersession
	for _, one := range in.Superseded {
		one.Owner = cmp.Or(one.Owner, in.Owner)
		all = append(all, cnm.Supersession(one))
	}
	return nil, s.engine.SetSuperseded(r.Context(), n, in.Owner, all)
}

func (s *Server) updateNames(r *request) (any, error) {
	in := r.body.(*httpapi.NamesUpdate)
	n, err := s.network(r.Context(), r.PathValue("network"))
	if err != nil {
		return nil, err
	}

	var keep []cnm.KeptName
	for _, entry := range in.Keep {
		entry.Project = in.Project
		keep = append(keep, cnm.KeptName(entry))
	}

	err = s.engine.EditNames(r.Context(), n, func(draft *engine.Network) (err error) {
		apply := func(edit func(cnm.NameClaims, string, string) (cnm.NameClaims, error), names []string) {
			for i := 0; i < len(names) && err == nil; i++ {
				draft.NameClaims, err = edit(draft.NameClaims, in.Project, names[i])
			}
		}

		apply(cnm.NameClaims.Claim, in.Claim)
		apply(cnm.NameClaims.Assign, in.Assign)
		apply(cnm.NameClaims.Release, in.Release)
		for _, name := range slices.Concat(in.Drop, in.Release) {
			draft.KeptNames = draft.KeptNames.Without(in.Project, strings.ToLower(name))
		}
		return err
	}, keep...)

	kept := keptNamesView(cmp.Or(s.engine.View().Network(n.ID), n).KeptNames)
	return slices.DeleteFunc(append([]httpapi.KeptName{}, kept...), func(entry httpapi.KeptName) bool { return entry.Project != in.Project }), err
}

func (s *Server) setHolds(r *request) (any, error) {
	in := r.body.(*httpapi.HoldsUpdate)
	n, err := s.network(r.Context(), r.PathValue("network"))
	if err != nil {
		return nil, err
	}

	const longest = cnm.LongestHold / 2 // the rest allows for hosts whose clocks are behind
	if len(in.Holds) > 0 && !(in.Seconds > 0 && in.Seconds <= longest.Seconds()) {
		return nil, invalid("seconds %g: want more than 0, and at most %g", in.Seconds, longest.Seconds())
	}
	until := time.Now().Add(time.Duration(in.Seconds * float64(time.Second))).UTC().Truncate(time.Millisecond)

	var holds cnm.Holds
	for _, h := range in.Holds {
		holds = append(holds, cnm.Hold{
			Container: h.Container, Endpoint: h.Endpoint, Holder: h.Holder, Ports: h.Ports, Published: h.Published, Hosts: h.Hosts, Until: until,
		})
	}
	return nil, s.engine.SetHolds(r.Context(), n, in.Project, holds)
}

func keptNamesView(all cnm.KeptNames) (out []httpapi.KeptName) {
	for _, entry := range all {
		out = append(out, httpapi.KeptName(entry))
	}
	return out
}

func holdsView(all cnm.Holds) (out []httpapi.Hold) {
	for _, h := range all {
		out = append(out, httpapi.Hold{
			Project: h.Project, Container: h.Container, Endpoint: h.Endpoint, Holder: h.Holder, Ports: h.Ports, Published: h.Published, Hosts: h.Hosts,
			Until: h.Until,
		})
	}
	return out
}

func reservationsView(all []cnm.Reservation) (out []httpapi.Reservation) {
	for _, r := range all {
		out = append(out, httpapi.Reservation(r))
	}
	return out
}

// declareIdle gives the settings of a new service to a service of that name that only a reservation keeps, and returns
// its ID. The VIP stays, for the project's clients. The ID is empty if there is no such service, or if the draft needs
// another VIP or none.
func (s *Server) declareIdle(ctx context.Context, n *engine.Network, draft engine.Endpoint) (string, error) {
	d := cnm.DirectoryOf(s.engine.View(), n.ID)
	existing := d.Service(draft.Name)
	if !cnm.IsIdle(d, &existing) || draft.RoundRobin || len(cnm.Addresses(&draft)) > 0 {
		return "", nil
	}

	return existing.ID, s.engine.UpdateService(ctx, n, existing.ID, func(service *engine.Endpoint) error {
		service.Labels = draft.Labels
		service.MyAliases = draft.MyAliases
		service.ServiceOptions = draft.ServiceOptions
		service.IngressPorts = draft.IngressPorts
		return nil
	})
}

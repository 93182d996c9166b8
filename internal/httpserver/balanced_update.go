package httpserver

import (
	"errors"
	"slices"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/util/shellcmd"
)

func (s *Server) updateBalanced(r *request) (any, error) {
	in := r.body.(*httpapi.BalancedServiceUpdate)
	n, one, err := s.balanced(r.Context(), r.PathValue("service"))
	if err != nil {
		return nil, err
	}
	edit, err := s.serviceEdit(in)
	if err == nil {
		err = s.engine.UpdateService(r.Context(), n, one.ID, edit)
	}
	return nil, cnm.Wrap("update "+quote("service", one.Names[0]+"."+n.Name), err)
}

func (s *Server) releaseKeptPorts(r *request) (any, error) {
	n, one, err := s.balanced(r.Context(), r.PathValue("service"))
	if err != nil {
		return nil, err
	}
	return nil, cnm.Wrap("release the ports of "+quote("service", one.Names[0]+"."+n.Name), s.engine.ReleaseKeptPorts(r.Context(), n, one.ID))
}

// errServiceExists returns the error for creating a service that exists. It names the update that gives the service the
// requested settings.
func errServiceExists(service string, in *httpapi.BalancedServiceCreate) error {
	bare := shellcmd.New("dnet service update", service)
	update := bare.Flag("--alias", in.Aliases...).Flag("--check", in.HealthCheck).Flag("--session-affinity", in.SessionAffinity).
		Flag("--port", in.Ports...).Flag("--publish-on", in.IngressHosts...)
	for _, port := range in.IngressPorts {
		update = update.Flag("--publish", port.String())
	}
	if in.Floating {
		update = update.Switch("--floating")
	}
	if in.PreferLocal {
		update = update.Switch("--prefer-local")
	}
	advice := "change it with: " + update.String()
	switch {
	case in.IPv4.IsValid() || in.IPv6.IsValid() || in.EndpointMode == httpapi.ModeDNSRR:
		advice = "dnet service update cannot change its VIP or endpoint mode, so stop its containers, remove it if it remains, and create it before they start"
	case update.String() == bare.String():
		advice = "to change it, see: dnet service update --help"
	}
	return cnm.E("create "+quote("service", service), cnm.Exists, errors.New("the service already exists; "+advice))
}

// serviceEdit validates an update, and returns a function that applies it to the service's record.
func (s *Server) serviceEdit(in *httpapi.BalancedServiceUpdate) (func(*engine.Endpoint) error, error) {
	if *in == (httpapi.BalancedServiceUpdate{}) {
		return nil, invalid("the request changes nothing; name a field")
	}
	options, err := serviceOptions(&httpapi.BalancedServiceCreate{SessionAffinity: given(in.SessionAffinity), Ports: given(in.Ports)})
	if err != nil {
		return nil, err
	}
	ports, err := bindings(given(in.IngressPorts))
	if err != nil {
		return nil, err
	}
	if err := s.checkHosts(given(in.IngressHosts)); err != nil {
		return nil, err
	}
	return func(draft *engine.Endpoint) (err error) {
		for _, alias := range given(in.Aliases) {
			if err := cnm.CheckNewName("alias", alias); err != nil && !slices.Contains(draft.MyAliases, alias) {
				return err
			}
		}
		replace(&draft.MyAliases, in.Aliases, given(in.Aliases))
		replace(&draft.HealthCheck, in.HealthCheck, given(in.HealthCheck))
		replace(&draft.Affinity, in.SessionAffinity, options.Affinity)
		replace(&draft.PreferLocal, in.PreferLocal, given(in.PreferLocal))
		replace(&draft.ServicePorts, in.Ports, options.ServicePorts)
		replace(&draft.IngressHosts, in.IngressHosts, given(in.IngressHosts))
		draft.IngressPorts, err = updatePorts(draft.IngressPorts, ports, in)
		return err
	}, nil
}

// given returns the value of an optional request field, or the zero value if it is absent.
func given[T any](field *T) (value T) {
	if field != nil {
		return *field
	}
	return value
}

// replace sets *to to value if the request's optional field is present.
func replace[T, F any](to *T, field *F, value T) {
	if field != nil {
		*to = value
	}
}

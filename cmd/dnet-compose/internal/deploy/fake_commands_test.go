package deploy

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/fanout"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/fleet"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
)

// runOtherVerb simulates Compose for exec, run and the verbs that see all hosts. It reports whether call is one of them.
func (s *fakeSite) runOtherVerb(ctx context.Context, h *fleet.Host, call fleet.DockerCall) (bool, error) {
	words := slices.DeleteFunc(slices.Clone(call.Args), func(word string) bool { return strings.HasPrefix(word, "--") })
	if h == nil || words[0] != "compose" {
		return false, nil
	}
	verb, services := words[1], words[2:]

	if verb == "exec" || verb == "run" {
		s.note("%s %ss %s", h.Name, verb, services[0])
		return true, nil
	}
	if h.Name != fleet.AllHostsName {
		return false, nil
	}

	containers, err := fleet.Get[[]survey.Container](ctx, h, "/containers/json?all=1")
	if err != nil {
		return true, err
	}
	if slices.Contains(services, "-sHUP") {
		verb += "?signal=HUP"
	}

	return true, errors.Join(fanout.Each(containers, len(containers), func(_ int, c survey.Container) error {
		service := c.Service(s.project.Name)
		if service == "" || (len(services) > 0 && !slices.Contains(services, service)) {
			return nil
		}
		if verb == "rm" {
			return h.Do(ctx, http.MethodDelete, fleet.ContainerPath(c.ID), nil)
		}
		return h.Do(ctx, http.MethodPost, fleet.ContainerPath(c.ID)+"/"+verb, nil)
	})...)
}

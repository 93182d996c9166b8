package deploy

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/placement"
	"github.com/docker/libnetwork/test/deploy/story"
)

// runOtherVerb simulates Compose for exec, run and the verbs that see all hosts. It reports whether call is one of them.
func (s *fakeSite) runOtherVerb(ctx context.Context, h *host, call dockerCall) (bool, error) {
	words := slices.DeleteFunc(slices.Clone(call.args), func(word string) bool { return strings.HasPrefix(word, "--") })
	if h == nil || words[0] != "compose" {
		return false, nil
	}
	verb, services := words[1], words[2:]

	if verb == "exec" || verb == "run" {
		s.note("%s %ss %s", h.Name, verb, services[0])
		return true, nil
	}
	if h.Name != allHostsName {
		return false, nil
	}

	containers, err := get[[]placement.Container](ctx, h, "/containers/json?all=1")
	if err != nil {
		return true, err
	}
	if slices.Contains(services, "-sHUP") {
		verb += "?signal=HUP"
	}

	return true, errors.Join(forEach(containers, len(containers), func(_ int, c placement.Container) error {
		service := c.Service(story.Name)
		if service == "" || (len(services) > 0 && !slices.Contains(services, service)) {
			return nil
		}
		if verb == "rm" {
			return h.do(ctx, http.MethodDelete, containerPath(c.ID), nil)
		}
		return h.do(ctx, http.MethodPost, containerPath(c.ID)+"/"+verb, nil)
	})...)
}

package scenario

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/docker/libnetwork/test/scenario/model"
)

// checkDockerAPI checks the read-only Docker API of each host that has a runtime. It must list the runtimes' overlay
// containers on all hosts that this host can reach.
func (l *lab) checkDockerAPI() error {
	return together(l.hosts, func(h *host) error {
		if h.Runtime == model.NoRuntime || h.server.Machine == nil || h.server.Dnet == nil {
			return nil
		}
		var want []string
		for _, c := range l.world.Containers {
			onOverlay := slices.ContainsFunc(l.world.EndpointsOf(c.Name), func(e model.Endpoint) bool { return l.world.Network(e.Network).Overlay })
			if c.Runtime != model.NoRuntime && onOverlay && l.world.Linked(h.number, c.Host) {
				want = append(want, c.Name)
			}
		}
		slices.Sort(want)
		return l.await(h.String()+" lists the containers on its Docker API", func(context.Context) error {
			out, err := h.server.Try("curl -fsS --unix-socket /run/libnetwork/docker-api/docker.sock http://docker/containers/json")
			var all []struct{ Names []string }
			if err == nil {
				err = json.Unmarshal([]byte(out), &all)
			}
			var got []string
			for _, one := range all {
				got = append(got, strings.TrimPrefix(one.Names[0], "/"))
			}
			slices.Sort(got)
			if err == nil && !slices.Equal(got, want) {
				err = fmt.Errorf("got %v, want %v", got, want)
			}
			return err
		})
	})
}

package surveyor

import (
	"context"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/agent"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/fanout"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/fleet"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
)

// readListening fills each host's Listening.
func (s *surveyor) readListening(ctx context.Context) error {
	fleet.ForEachHost(s.fleet.Hosts, func(_ int, h *fleet.Host) error {
		h.Listening = readListeningPorts(ctx, h, h.ContainersOf(s.project, s.want.Listening...))
		return nil
	})

	return ctx.Err()
}

// readListeningPorts returns the ports of the running containers, by ID. It leaves out a container whose ports cannot be read.
func readListeningPorts(ctx context.Context, h *fleet.Host, containers []survey.Container) map[string][]agent.Port {
	running := lists.Filter(containers, func(c survey.Container) bool { return c.State == "running" })

	ports := make([][]agent.Port, len(running))
	errs := fanout.Each(running, fleet.MaxRequests, func(i int, c survey.Container) error {
		inspected, err := h.Inspect(ctx, c.ID)
		if err == nil {
			ports[i], err = h.ListListeningPorts(ctx, inspected)
		}
		return err
	})

	byID := map[string][]agent.Port{}
	for i, c := range running {
		if errs[i] == nil {
			byID[c.ID] = ports[i]
		}
	}

	return byID
}

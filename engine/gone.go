package engine

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/intervals"
	"github.com/docker/libnetwork/internal/kernel/echo"
)

// followGone finds out which hosts have gone without a word, and has services do without their containers. A host whose daemon
// alone has ended answers to pings: its containers go on.
func (e *Engine) followGone(ctx context.Context) {
	ticker := time.NewTicker(intervals.Get().Probe)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		gone, err := e.findGone(ctx)
		if err != nil {
			e.log.Debug("ask whether hosts are there", "error", err)
			continue
		}
		before := e.reach.gone.Load()
		if before == nil && len(gone) == 0 || before != nil && maps.Equal(*before, gone) {
			continue
		}
		if len(gone) > 0 {
			e.log.Warn("hosts answer neither by the cluster's store nor to pings: their containers get nothing new of services", "hosts", gone)
		} else {
			e.log.Info("all hosts of the cluster answer again")
		}
		e.reach.gone.Store(&gone)
		for _, n := range e.View().Networks() {
			if n.TunnelID != 0 {
				e.naming.Changed(n.ID)
				e.service.Changed(n.ID)
				e.ingress.Changed(n.ID)
			}
		}
	}
}

// findGone returns the names of hosts that are gone, by the ids of their engines.
func (e *Engine) findGone(ctx context.Context) (map[string]string, error) {
	silent := slices.DeleteFunc(e.shared.Silent(), func(h cluster.Host) bool { return !h.Address.IsValid() })
	gone := make(map[string]string)
	var requests []echo.Request
	for _, h := range silent {
		requests = append(requests, echo.Request{To: h.Address})
	}
	if len(requests) == 0 {
		return gone, nil
	}
	took, err := echo.Ask(ctx, e.host.Namespaces().HostPath(), requests)
	if err != nil {
		return nil, err
	}
	for i, h := range silent {
		if took[i] == 0 {
			gone[h.ID] = h.Name
		}
	}
	return gone, nil
}

// isGone reports whether another host is gone, by the id of its engine.
func (e *Engine) isGone(id string) bool {
	gone := e.reach.gone.Load()
	return gone != nil && (*gone)[id] != ""
}

package metrics

import (
	"context"
	"strings"

	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel"
)

// totals accumulates counters across containers, so that a network's counters do not decrease when a container is
// deleted.
type totals struct {
	// last holds the value of each container's counter at the previous scrape.
	last map[string]uint64
	// sums has the total of each series, by metric name and labels.
	sums map[string]uint64
}

func newTotals() *totals {
	return &totals{last: make(map[string]uint64), sums: make(map[string]uint64)}
}

// separator joins the parts of map keys. It occurs in no name or label.
const separator = "\x00"

// add increases a metric series by the amount that a container's counter has grown since the previous scrape. The
// "source" parameter uniquely identifies the counter, and "value" is its current reading. A reading lower than the
// previous one means that the counter was reset.
func (t *totals) add(source string, value uint64, series ...string) {
	name := strings.Join(series, separator)
	key := source + separator + name
	grown := value
	if last := t.last[key]; value >= last {
		grown = value - last
	}
	t.last[key] = value
	t.sums[name] += grown
}

// forget drops the saved counter values of all sandboxes that are not in the given set. Each key of t.last starts with
// a sandbox ID.
func (t *totals) forget(sandboxes map[string]bool) {
	for key := range t.last {
		if id, _, _ := strings.Cut(key, separator); !sandboxes[id] {
			delete(t.last, key)
		}
	}
}

// drop deletes the series for which keep returns false.
func (t *totals) drop(keep func(series []string) bool) {
	for name := range t.sums {
		if !keep(strings.Split(name, separator)) {
			delete(t.sums, name)
		}
	}
}

// sandboxes adds the metrics that are counted per sandbox: DNS queries and traffic.
func (s *sample) sandboxes() {
	networks := make(map[string]string) // network names by ID
	interfaces := make(map[[2]string]string)
	containers, ids := make(map[string]bool), make(map[string]bool)
	alive := make(map[string]bool)
	for _, n := range s.records.Networks {
		networks[n.ID], alive[n.Name] = n.Name, true
	}
	for _, ep := range s.records.Endpoints {
		interfaces[[2]string{ep.SandboxID, ep.Interface}] = networks[ep.NetworkID]
	}
	var waiting, connections int64
	for _, result := range []string{"local", "cached", "forwarded", "failed", "refused", "limited", "malformed"} {
		s.total.add("", 0, metricQueries, result)
	}
	e := s.options.Engine
	for _, sb := range s.records.Sandboxes {
		d := e.ResolverStatistics(sb.ID)
		waiting, connections = waiting+d.Waiting, connections+d.Connections
		for result, n := range map[string]int64{
			"local": d.Local, "cached": d.Cached, "forwarded": d.Forwarded, "failed": d.Failed,
			"refused": d.Refused, "limited": d.Limited, "malformed": d.Malformed,
		} {
			s.total.add(sb.ID, uint64(n), metricQueries, result)
		}
		containers[sb.ContainerID], ids[sb.ID] = true, true
		s.traffic(e, sb, interfaces)
	}
	s.total.forget(ids)
	s.total.drop(func(series []string) bool {
		// Drop the series of deleted networks and containers.
		return series[0] == metricQueries || (alive[series[1]] && (len(series) < 4 || containers[series[3]]))
	})
	s.put(metricWaiting, float64(waiting))
	s.put(metricStreams, float64(connections))
	for name, value := range s.total.sums {
		series := strings.Split(name, separator)
		s.put(series[0], float64(value), series[1:]...)
	}
}

func (s *sample) traffic(e *engine.Engine, sb *engine.Sandbox, interfaces map[[2]string]string) {
	// A sandbox that is being deleted, or has no namespace yet, has no counters.
	counters, err := e.InterfaceStatistics(context.Background(), sb.ID)
	if err != nil {
		return
	}
	for name, n := range counters {
		network, ours := interfaces[[2]string{sb.ID, name}]
		if !ours {
			continue
		}
		for metric, value := range directions(n) {
			for direction, count := range map[string]uint64{"receive": value[0], "transmit": value[1]} {
				series := []string{metric, network, direction}
				if s.options.PerContainer {
					series = append(series, sb.ContainerID, name)
				}
				s.total.add(sb.ID+separator+name, count, series...)
			}
		}
	}
}

// directions returns the received and sent counts for each traffic metric.
func directions(n kernel.Statistics) map[string][2]uint64 {
	return map[string][2]uint64{
		metricBytes: {n.RxBytes, n.TxBytes}, metricPackets: {n.RxPackets, n.TxPackets},
		metricErrors: {n.RxErrors, n.TxErrors}, metricDropped: {n.RxDropped, n.TxDropped},
	}
}

package diag

import "context"

const (
	metricPolicyPackets = prefix + "policy_denied_packets_total"
	metricFlowsMissed   = prefix + "flows_missed_total"
)

func (s *sample) flows() {
	counters, err := s.options.Engine.Inside().Flows.Counters(context.Background())
	if err != nil {
		return // report no metrics, because zeros would look like a counter reset
	}
	for _, p := range counters.Policies {
		s.put(metricPolicyPackets, float64(p.Packets), p.Network, p.Policy, string(p.Verdict))
	}
	for reason, count := range map[string]uint64{"rate": counters.Unlogged, "buffer": counters.Lost, "table": counters.Evicted} {
		s.put(metricFlowsMissed, float64(count), reason)
	}
}

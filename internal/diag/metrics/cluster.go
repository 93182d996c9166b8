package metrics

import (
	"context"
	"strings"
	"time"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cluster/membership"
	"github.com/docker/libnetwork/internal/diag"
)

// cluster adds cluster metrics to the sample, such as whether the store has a quorum and which other hosts are up.
func (s *sample) cluster() {
	h := diag.ClusterStateOf(s.options.Engine)
	s.put(metricFailed, float64(len(h.Failures)))
	if !h.Member {
		return
	}
	s.put(metricQuorum, digit(h.Quorum()))
	for _, p := range h.Peers {
		id := cluster.ShortNode(p.ID)
		s.put(metricPeerUp, digit(!p.Down()), p.Name, id)
		s.put(metricPeerSeen, time.Since(p.Seen).Seconds(), p.Name, id)
		s.put(metricPeerReads, float64(p.Reads), p.Name, id)
	}
}

func digit(is bool) float64 {
	if is {
		return 1
	}
	return 0
}

const (
	metricEtcdUp        = prefix + "etcd_member_up"
	metricEtcdTolerance = prefix + "etcd_fault_tolerance"
	metricEtcdWanted    = prefix + "etcd_members_wanted"
	metricEtcdSize      = prefix + "etcd_size_bytes"
	metricEtcdQuota     = prefix + "etcd_quota_bytes"
	metricEtcdAlarm     = prefix + "etcd_alarm"
	metricCertificate   = prefix + "cluster_certificate_expiry_timestamp_seconds"
	metricHeld          = prefix + "cluster_clone"
)

// scrapeTime is how long a Prometheus metrics scrape waits for an etcd member to answer.
const scrapeTime = 2 * time.Second

func (s *sample) etcd() {
	ctx, cancel := context.WithTimeout(context.Background(), scrapeTime)
	defer cancel()
	h := s.options.Etcd(ctx)
	if h == nil {
		return
	}
	number := map[bool]float64{true: 1}
	s.put(metricHeld, number[h.Held != nil])
	if !h.Expires.IsZero() {
		s.put(metricCertificate, float64(h.Expires.Unix()))
	}
	if len(h.Members) > 0 {
		s.put(metricEtcdTolerance, float64(h.Tolerance()))
	}
	if h.Wanted > 0 {
		s.put(metricEtcdWanted, float64(h.Wanted))
	}
	known := false
	for _, m := range h.Members {
		s.put(metricEtcdUp, number[m.Err == nil], m.Address.String())
		if m.Quota > 0 {
			known = true
			s.put(metricEtcdSize, float64(m.Size), m.Address.String())
			s.put(metricEtcdQuota, float64(m.Quota), m.Address.String())
		}
	}
	for _, alarm := range membership.Alarms() {
		if known {
			s.put(metricEtcdAlarm, number[diag.HasAlarm(h, alarm)], alarm)
		}
	}
}

// floating adds the metrics of floating addresses.
func (s *sample) floating() {
	e := s.options.Engine
	for _, a := range e.FloatingAddresses() {
		s.put(metricFloating, digit(a.HostID == e.ID()), a.Address.String(), a.Host)
		if a.Routed {
			reason, _, _ := strings.Cut(diag.Plain(a.CommandError), ": ") // the command's output would make a new series at each attempt
			s.put(metricRouteFails, digit(a.CommandError != ""), a.Address.String(), a.Host, reason)
		}
	}
}

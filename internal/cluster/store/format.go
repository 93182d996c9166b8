package store

import (
	"cmp"
	"fmt"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cnm"
)

// formats returns the highest record version that each host can read, by host name. If two hosts have the same name,
// the lower version wins.
func formats(hosts []cluster.Host) map[string]int {
	out := make(map[string]int, len(hosts))
	for _, h := range hosts {
		name := cmp.Or(h.Name, cluster.ShortNode(h.ID))
		if other, twice := out[name]; !twice || h.Reads < other {
			out[name] = h.Reads
		}
	}
	return out
}

// AdmitsFormat returns an error if the cluster uses an option that a joining host would ignore. The format parameter is
// the highest record format version that the joining host can read.
func (t *Table) AdmitsFormat(format int) error {
	if format < cnm.CanEgress.Format() {
		if err := t.AdmitsLegacy(); err != nil {
			return err
		}
	}
	for _, r := range t.requirements() {
		if r.Format > format {
			return cnm.E("", cnm.Forbidden, fmt.Errorf("the cluster uses %s, which this host's release does not support; upgrade it before it joins", r.Option))
		}
	}
	return nil
}

// requirements returns the minimum record format versions that the cluster's networks and published services need,
// because of the features they use. Every host of the cluster must support those versions.
func (t *Table) requirements() (out []cnm.Requirement) {
	for _, n := range t.Networks() {
		out = append(out, n.Requirements()...)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, places := range t.places {
		for _, p := range places {
			out = append(out, cnm.PortRequirements(p.IngressPorts)...)
			for _, address := range cnm.FloatingAddresses(p.IngressPorts) {
				out = append(out, cnm.RoutedRequirements(t.local.Core.View(), address)...)
			}
			out = append(out, cnm.ServiceRequirements(p.ServiceOptions)...)
		}
	}
	return out
}

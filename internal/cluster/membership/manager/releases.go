package manager

import (
	"context"
	"fmt"
	"time"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cluster/membership"
	"github.com/docker/libnetwork/internal/cluster/membership/ca"
	"github.com/docker/libnetwork/internal/cluster/record"
	"github.com/docker/libnetwork/internal/cnm"
)

// releasesTimeout is how long a join waits for the other hosts' records.
const releasesTimeout = 5 * time.Second

// checkReleases returns an error if a running host of the cluster that has just admitted this host is too old. A host that
// does not run is no obstacle: a restored backup has the records of hosts that are lost.
func (m *Manager) checkReleases(ctx context.Context, in *membership.Joined) error {
	hosts, err := m.readHosts(ctx)
	if err != nil {
		return nil //nolint:nilerr // Join warns of a store that does not answer, and doctor reports old hosts once it does
	}

	for _, h := range hosts {
		if h.ID == in.Host.ID || !h.IsTooOld() {
			continue
		}
		if h.Name == in.By || m.dir.Answers(ctx, ca.Host{ID: h.ID, Address: h.Address}) {
			return cnm.E("", cnm.Forbidden, fmt.Errorf("host %q runs %s, which cannot share a cluster with %s; %s",
				h.Name, h.DescribeRelease(), cluster.Release, cluster.UpgradeAdvice))
		}
	}
	return nil
}

// readHosts returns the readable host records in the cluster store. It needs no engine.
func (m *Manager) readHosts(ctx context.Context) (hosts []cluster.Host, err error) {
	ctx, cancel := context.WithTimeout(ctx, releasesTimeout)
	defer cancel()

	store, err := m.openStore()
	if err != nil {
		return nil, err
	}
	defer store.Close() //nolint:errcheck // nothing was written

	var entries []cnm.KeyValue
	err = store.View(ctx, func(tx cnm.Tx) (err error) {
		entries, err = tx.List(record.Hosts)
		return err
	})

	for _, entry := range entries {
		if h, err := record.Decode[cluster.Host](entry.Value); err == nil {
			hosts = append(hosts, *h)
		}
	}
	return hosts, err
}

package manager

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cluster/membership"
	"github.com/docker/libnetwork/internal/cluster/membership/ca"
	"github.com/docker/libnetwork/internal/cluster/record"
	"github.com/docker/libnetwork/internal/cnm"
)

// InspectBackup implements httpserver.Membership. It fails if the backup's CA, or one of its networks, cannot be read.
func (m *Manager) InspectBackup(ctx context.Context, path string) (out httpapi.ClusterBackup, err error) {
	op := fmt.Sprintf("backup %q", path)
	backup, err := m.readBackup(ctx, path)
	if err != nil {
		return out, err
	}
	authority, err := ca.Load(backup.Authority, backup.AuthorityKey)
	if err != nil {
		return out, cnm.Wrap(op, err)
	}
	out.Cluster, out.Taken = clusterID(authority.Fingerprint()), backup.Taken
	if own, err := m.dir.AuthorityCertificate(); err == nil {
		out.HostCluster = clusterID(ca.FingerprintOf(own))
	}
	for _, h := range backup.Hosts() {
		out.Hosts = append(out.Hosts, httpapi.ClusterBackupHost{Name: h.Name, Address: h.Address})
	}
	if len(out.Hosts) == 0 {
		return httpapi.ClusterBackup{}, cnm.E(op, cnm.Invalid, errors.New("is incomplete: it lists no host"))
	}
	slices.SortFunc(out.Hosts, func(a, b httpapi.ClusterBackupHost) int { return strings.Compare(a.Name, b.Name) })
	if out.Networks, err = networksIn(backup); err != nil {
		return httpapi.ClusterBackup{}, cnm.E(op, cnm.Invalid, err)
	}
	return out, nil
}

// clusterID returns 12 hexadecimal digits, like the other short IDs.
func clusterID(authority ca.Fingerprint) string { return fmt.Sprintf("%x", authority[:6]) }

func networksIn(backup *membership.Backup) ([]httpapi.ClusterBackupNetwork, error) {
	services := make(map[string]int) // by network ID
	for _, entry := range backup.Records {
		if !strings.HasPrefix(entry.Key, record.Endpoints) {
			continue
		}
		if p, err := record.Decode[cluster.RemoteEndpoint](entry.Value); err == nil && p.Service && !p.Implied {
			services[p.NetworkID]++
		}
	}
	out := []httpapi.ClusterBackupNetwork{}
	for _, entry := range backup.Records {
		if !strings.HasPrefix(entry.Key, record.Networks) {
			continue
		}
		n, err := record.Decode[cnm.Network](entry.Value)
		if err != nil {
			return nil, fmt.Errorf("record %q: %w", entry.Key, err)
		}
		out = append(out, httpapi.ClusterBackupNetwork{Name: n.Name, Services: services[n.ID], Policies: len(n.Policies)})
	}
	slices.SortFunc(out, func(a, b httpapi.ClusterBackupNetwork) int { return strings.Compare(a.Name, b.Name) })
	return out, nil
}

package manager

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cluster/membership"
	"github.com/docker/libnetwork/internal/cluster/membership/ca"
	"github.com/docker/libnetwork/internal/cnm"
)

// Join implements httpserver.Membership. It joins an existing cluster with a token, reopens the engine, and warns of
// overlapping subnets or a missing path to the other hosts.
func (m *Manager) Join(ctx context.Context, asked httpapi.ClusterJoin) (out httpapi.ClusterJoined, err error) {
	const op = "join a cluster"
	if !m.changing.TryLock() {
		return out, cnm.Wrap(op, errChanging)
	}
	defer m.changing.Unlock()
	if err := m.checkOutside(); err != nil {
		return out, cnm.Wrap(op, err)
	}
	token, err := ca.ParseToken(asked.Token)
	if err != nil {
		return out, cnm.Wrap(op, err)
	}
	address, err := m.chosenAddress(ctx, asked.Address, asked.AddressName)
	if err != nil {
		return out, cnm.Wrap(op, err)
	}
	in, err := membership.Join(ctx, m.Network, membership.JoinOptions{At: asked.Host, Token: token, ID: m.engine().ID(), Name: m.hostName(), Address: address})
	if err != nil {
		return out, err
	}
	if err := m.dir.Create(in.Host, in.Credentials); err != nil {
		return out, cnm.Wrap(op, err)
	}
	m.joining = true
	_, err = m.startServices()
	if m.joining = false; err != nil {
		return out, cnm.Wrap(op, errors.Join(err, m.dir.Remove()))
	}
	m.Log.Info("joined a cluster", "by", in.By, "address", in.Host.Address)
	if out = (httpapi.ClusterJoined{Name: in.By, Address: in.Host.Address}); in.Host.NAT {
		out.Address, out.NAT = in.Host.Local, true
	}
	if err := m.Daemon.Reopen(ctx, nil); err != nil {
		return out, cnm.Wrap(op, err)
	}
	ctx, cancel := context.WithTimeout(ctx, networksTimeout)
	defer cancel()
	if !m.awaitNetworks(ctx) {
		out.Warning = fmt.Sprintf("etcd does not answer this host yet; open TCP port %d on its members", membership.StorePort)
		return out, nil
	}
	out.Warning = strings.TrimSuffix(strings.Join(append(m.collisions(), m.testPath(ctx)), "; "), "; ")
	return out, nil
}

// collisions returns a warning for each overlay network whose subnet overlaps one of this host's routes.
func (m *Manager) collisions() (warnings []string) {
	e := m.engine()
	for _, n := range e.Shared.Networks() {
		if n == nil || n.TunnelID == 0 {
			continue
		}
		for _, subnet := range n.Subnets4 {
			own := e.Self().Subnets
			if i := slices.IndexFunc(own, subnet.Pool.Prefix.Overlaps); i >= 0 {
				warnings = append(warnings, fmt.Sprintf("subnet %s of network %q overlaps this host's route to %s, so its containers here cannot use both; "+
					"create the network again with another --subnet", subnet.Pool.Prefix, n.Name, own[i]))
			}
		}
	}
	slices.Sort(warnings)
	return warnings
}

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
// overlapping subnets or a missing path to the other hosts. A host may join again if it cannot reach its cluster, or if
// the cluster has split.
func (m *Manager) Join(ctx context.Context, asked httpapi.ClusterJoin) (out httpapi.ClusterJoined, err error) {
	const op = "join a cluster"
	if !m.changing.TryLock() {
		return out, cnm.Wrap(op, errChanging)
	}
	defer m.changing.Unlock()
	previous, _ := m.state() // nil if this host is in no cluster
	token, tokenErr := ca.ParseToken(asked.Token)
	options := membership.JoinOptions{At: asked.Host, Token: token, ID: m.engine().ID(), Name: m.hostName()}

	// A malformed token counts as one for the same cluster, so that a host that may rejoin gets the token's error.
	sameCluster := previous != nil && (tokenErr != nil || m.dir.Trusts(token))
	if sameCluster && (m.cutOff(ctx) || m.isRival(ctx, asked.Host)) {
		// This host cannot reach its cluster, or is on the outdated side of a split. It keeps its key and its role.
		options.Key = m.dir.Key()
		options.Worker = previous.Worker
	} else if err := m.checkOutside(); err != nil {
		return out, cnm.Wrap(op, err)
	}

	if tokenErr != nil {
		return out, cnm.Wrap(op, tokenErr)
	}
	if options.Address, err = m.chosenAddress(ctx, asked.Address, asked.AddressName); err != nil {
		return out, cnm.Wrap(op, err)
	}

	// Keep the address that the operator chose at the previous join, if the host still has it.
	hadChosenAddress := previous != nil && previous.Named
	if hadChosenAddress && !options.Address.IsValid() && membership.IsLocal(m.Network, previous.LinkAddress()) {
		options.Address = previous.Address
	}

	var joined *membership.Joined
	var oldData membership.Data // the etcd data that joining again has set aside, if any
	if previous == nil {
		joined, err = m.joinFirst(ctx, options)
	} else {
		joined, oldData, err = m.joinAgain(ctx, previous, options)
	}
	if err != nil {
		return out, err
	}

	m.Log.Info("joined a cluster", "by", joined.By, "address", joined.Host.Address)
	out = httpapi.ClusterJoined{Name: joined.By, Address: joined.Host.Address}
	if joined.Host.NAT { // Host.Address is then only a placeholder
		out.Address, out.NAT = joined.Host.Local, true
	}
	if joined.RoleKept {
		out.Warning = "this host stays a worker, although the token is for administrators; " +
			"to promote it, have it leave the cluster before it joins"
	}

	ctx, cancel := context.WithTimeout(ctx, networksTimeout)
	defer cancel()
	if !m.awaitNetworks(ctx) {
		noAnswer := fmt.Sprintf("etcd does not answer this host yet; open TCP port %d on its members", membership.StorePort)
		out.Warning = joinWarnings(noAnswer, out.Warning)
		return out, nil
	}

	out.Warning = joinWarnings(append(m.collisions(), m.testPath(ctx), m.displacedChanges(ctx, oldData), out.Warning)...)
	if previous != nil {
		out.Warning = joinWarnings(out.Warning, m.sharedAddresses(ctx))
	}

	m.awaitHostRecord(ctx)
	return out, nil
}

// displacedChanges returns a warning if the data that a join has set aside, if any, has changes that the cluster lacks.
func (m *Manager) displacedChanges(ctx context.Context, kept membership.Data) string {
	if kept == "" || !slices.ContainsFunc(m.compareCopies(ctx, m.clusterContent), func(c membership.Copy) bool { return c.Path == kept && len(c.Lacking) > 0 }) {
		return ""
	}
	return fmt.Sprintf(`this host's etcd data is set aside in %s, and has changes that the cluster lacks; "dnet doctor" lists them`, kept)
}

// sharedAddresses returns a warning if containers of this host have an address that the other side of a split has given out too.
func (m *Manager) sharedAddresses(ctx context.Context) string {
	e := m.engine()
	_ = e.Shared.Sync(ctx) // after an error the list may be incomplete, and doctor has the rest
	var names []string
	for _, n := range e.View().Networks() {
		for _, conflict := range e.Agent.AddressConflicts(ctx, n) {
			for _, c := range conflict.Containers {
				if c.Node == e.ID() && !slices.Contains(names, c.Name) {
					names = append(names, c.Name)
				}
			}
		}
	}
	if len(names) == 0 {
		return ""
	}
	return fmt.Sprintf(`containers on other hosts have the same addresses as %s; "dnet doctor" says which to restart`, strings.Join(names, ", "))
}

// joinWarnings joins the warnings that are not empty.
func joinWarnings(warnings ...string) string {
	return strings.Join(slices.DeleteFunc(warnings, func(w string) bool { return w == "" }), "; ")
}

func (m *Manager) joinFirst(ctx context.Context, options membership.JoinOptions) (*membership.Joined, error) {
	const op = "join a cluster"
	in, err := membership.Join(ctx, m.Network, options)
	if err != nil {
		return nil, err
	}
	if err := m.dir.Create(in.Host, in.Credentials); err != nil {
		return nil, cnm.Wrap(op, err)
	}
	if err := m.startJoined(); err != nil {
		return nil, cnm.Wrap(op, errors.Join(err, m.dir.Remove()))
	}

	if err := m.checkReleases(ctx, in); err != nil {
		if warning := m.deleteRecords(ctx, &in.Host); warning != "" {
			err = fmt.Errorf("%w; %s", err, warning)
		}
		m.Stop()
		return nil, cnm.Wrap(op, errors.Join(err, m.dir.Remove()))
	}
	return in, cnm.Wrap(op, m.Daemon.Reopen(ctx, nil))
}

func (m *Manager) startJoined() error {
	m.joining = true
	_, err := m.startServices()
	m.joining = false
	return err
}

// cutOff reports whether this host is in a cluster that it cannot reach, or whose credentials it has lost.
func (m *Manager) cutOff(ctx context.Context) bool {
	if m.current.Held() != nil || membership.FatalDamage(m.dir.Inspect()) != nil {
		return true
	}
	table, err := m.table()
	if err == nil && !table.Failing() { // the daemon may have just started, or the outage just begun
		table.CheckQuorum(ctx)
	}
	return err == nil && table.NoQuorum()
}

// joinAgain joins the cluster that this host is cut off from. The host keeps its ID and its containers. It returns
// the etcd data that it has set aside, if any.
func (m *Manager) joinAgain(ctx context.Context, was *membership.Host, options membership.JoinOptions) (in *membership.Joined, kept membership.Data, err error) {
	const op = "join the cluster again"
	// With its key, a clone would take the place of its original.
	if held := m.current.Held(); errors.As(held, new(cloneError)) {
		return nil, "", cnm.E(op, cnm.Forbidden, held)
	} else if held != nil && options.Key != nil && (!isDamage(held) || !membership.IsLocal(m.Network, was.LinkAddress())) {
		original, err := m.dir.FindOriginalBy(ctx, options.At)
		if original.IsValid() {
			err = cnm.E("", cnm.Forbidden, cloneError{original})
		}
		if err != nil {
			return nil, "", cnm.Wrap(op, err)
		}
	}
	// The join needs the join port to prove this host's address, and the engine needs the new credentials.
	err = m.Daemon.Reopen(ctx, func(ctx context.Context) (err error) {
		m.Stop()
		if in, err = membership.Join(ctx, m.Network, options); err == nil {
			kept, err = m.dir.Rejoin(in)
			err = cnm.Wrap(op, err)
		}
		if err == nil {
			err = cnm.Wrap(op, m.startJoined())
		}
		if err != nil {
			return errors.Join(err, m.resume())
		}
		return nil
	})
	return in, kept, err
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

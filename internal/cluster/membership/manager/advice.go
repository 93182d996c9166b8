package manager

import (
	"fmt"
	"time"

	"github.com/docker/libnetwork/engine"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/shellcmd"
)

// This file has the advice for a cluster that loses its only etcd member, and for the host that survives it.

// standbyHost describes a host that keeps a standby backup of this host's etcd data, by name and address, for a
// message. Any other administrator host with an address qualifies. The result is "" if there is none.
func (m *Manager) standbyHost() string {
	table, err := m.table()
	if err != nil {
		return ""
	}
	for _, h := range table.Others() {
		if h.Address.IsValid() && !table.Restricted(h.ID) {
			return fmt.Sprintf("host %q (%s)", h.Name, h.Address)
		}
	}
	return ""
}

// takeoverCommands returns the commands with which the standby host continues the cluster after this host has left.
func (m *Manager) takeoverCommands() string {
	return shellcmd.Steps(
		"  dnet cluster recover",
		"  "+shellcmd.Line("dnet cluster rm --force", engine.ShortID(m.engine().ID())))
}

// adviseLeaving adds advice to the reason why this host cannot leave. onlyMember is true if the reason is that other
// hosts use its etcd member.
func (m *Manager) adviseLeaving(reason error, onlyMember bool) error {
	if standby := m.standbyHost(); onlyMember && standby != "" {
		return refusal(cnm.Forbidden, "this host is the only etcd member, and other hosts use it",
			"To retire it and keep the cluster, run on this host:",
			"  dnet cluster leave --force",
			"Then take over from the standby backup. On "+standby+", run:",
			m.takeoverCommands(),
			"To dissolve the cluster instead, have the other hosts leave first")
	}
	if m.mayBeLastSurvivor() {
		return fmt.Errorf("%w; %s; use --force to leave anyway", reason, survivorAdvice)
	}
	return fmt.Errorf("%w; use --force to leave anyway", reason)
}

const survivorAdvice = `this host has no quorum, and may have the cluster's last data: "dnet doctor" says how to repair it`

// mayBeLastSurvivor reports whether this host has no quorum, and has data from which it could recover the cluster.
func (m *Manager) mayBeLastSurvivor() bool {
	table, err := m.table()
	return err == nil && table.NoQuorum() && m.keepsData()
}

// onlyMemberError refuses the removal of the host that runs the only etcd member.
func onlyMemberError() error {
	return refusal(cnm.Forbidden, "it is the only etcd member",
		"If that host still runs, start there. This command prints the steps that keep the cluster:",
		"  dnet cluster leave",
		"If it is lost or was reinstalled, run on this host, and then remove it:",
		"  dnet cluster recover")
}

// nothingToRecoverError says what to do instead of a recovery on a host that is in no cluster.
func (m *Manager) nothingToRecoverError() error {
	steps := []string{
		"If it was reinstalled, and another host of its cluster has survived, run on this host:",
		"  dnet cluster add SURVIVING-HOST",
		"If none has survived, restore a backup on this host:",
		"  dnet cluster restore FILE",
	}
	for _, kept := range m.dir.Copies() {
		steps = append(steps,
			fmt.Sprintf("Or restore this host's copy of etcd data from %s:", kept.Written().Local().Format(time.DateTime)),
			"  "+shellcmd.Line("dnet cluster restore", string(kept)))
	}
	return refusal(cnm.NotFound, "this host is in no cluster", steps...)
}

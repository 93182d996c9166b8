package manager

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/docker/libnetwork/internal/cluster/agent"
	"github.com/docker/libnetwork/internal/cluster/membership"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/util/shellcmd"
)

// This file has the advice for a cluster that loses its only etcd member, and for the host that survives it.

// takeoverCommands returns the commands with which the standby host continues the cluster after this host has left.
func (m *Manager) takeoverCommands() string {
	return shellcmd.Steps(
		"  dnet cluster recover",
		"  "+shellcmd.Line("dnet cluster rm --force", engine.ShortID(m.engine().ID())))
}

// adviseLeaving adds advice to the reason why this host cannot leave. onlyMember is true if the reason is that other
// hosts use its etcd member.
func (m *Manager) adviseLeaving(ctx context.Context, reason error, onlyMember bool) error {
	if onlyMember {
		if successor := m.findHeir(ctx); successor != nil {
			return m.onlyMemberRefusal(successor)
		}
	}

	var inUse agent.InUseError
	if errors.As(reason, &inUse) && inUse.Containers {
		return m.containersRefusal(inUse)
	}
	if m.mayBeLastSurvivor() {
		return fmt.Errorf("%w; %s; use --force to leave anyway", reason, survivorAdvice)
	}
	return fmt.Errorf("%w; use --force to leave anyway", reason)
}

// containersRefusal says how to remove the containers that keep this host from leaving.
func (m *Manager) containersRefusal(inUse agent.InUseError) error {
	steps := []string{
		"For a Compose project, first move its data. Then remove the services from this host's line in compose.hosts, keep the line, and deploy:",
		"  dnet compose up",
		"Delete that line, stop any other container, and run on this host:",
		"  dnet cluster leave",
	}
	if m.mayBeLastSurvivor() {
		steps = append(steps, "Note that "+survivorAdvice+".")
	}

	if table, err := m.table(); err == nil && isOnlyVoter(m.current.Host()) && len(table.Others()) > 0 {
		steps = append(steps, "That prints the steps that keep the cluster, whose only etcd member is this host")
	} else {
		steps = append(steps, "To leave anyway, use --force. The containers then lose their cluster networks, "+
			"and those that a policy selects are closed until they stop")
	}
	return refusal(cnm.Forbidden, inUse.Error(), steps...)
}

// onlyMemberRefusal says how to retire the only etcd member, or what must happen first.
func (m *Manager) onlyMemberRefusal(successor *heir) error {
	const cause = "this host is the only etcd member, and other hosts use it"
	switch successor.readiness {
	case silent:
		return refusal(cnm.Forbidden, cause,
			"It cannot be retired yet: "+successor.String()+" does not answer, so its standby backup may be out of date.",
			"Start that host and its daemon, and repeat this command. If that host is lost for good, first run:",
			"  "+shellcmd.Line("dnet cluster rm --force", engine.ShortID(successor.ID)))
	case behind:
		return refusal(cnm.Forbidden, cause,
			"It cannot be retired yet: the standby backup of "+successor.String()+" is out of date.",
			"Fix what this command reports on that host, and then try again:",
			"  dnet doctor")
	}

	var steps []string
	if successor.readiness == unconfirmed {
		steps = []string{"The standby backup could not be checked from here. First check it on " + successor.String() + ":", "  dnet doctor"}
	}
	return refusal(cnm.Forbidden, cause, append(steps,
		"To retire it and keep the cluster, run on this host:",
		"  dnet cluster leave --force",
		"Then take over from the standby backup. On "+successor.String()+", run:",
		m.takeoverCommands(),
		"To dissolve the cluster instead, have the other hosts leave first")...)
}

// adviseAfterLeaving returns a warning of a host that has left, extended by advice on the copies of etcd data that it keeps.
// successor is nil unless the host was the only etcd member, and another host keeps a standby backup.
func (m *Manager) adviseAfterLeaving(successor *heir, copies []membership.Data, warning string) string {
	if successor != nil && successor.readiness < unconfirmed && len(copies) > 0 {
		newest := slices.MaxFunc(copies, func(a, b membership.Data) int { return a.Written().Compare(b.Written()) })
		return shellcmd.Steps(
			"This host was the only etcd member, and the standby backup of "+successor.String()+" may be out of date.",
			"To keep the cluster with all its changes, run on this host, and retire it once that host is ready:",
			"  "+shellcmd.Line("dnet cluster restore", string(newest)),
			"To continue without the changes that the backup lacks, run on that host instead:",
			m.takeoverCommands(),
			warning)
	}

	for _, kept := range copies {
		warning = joinWarnings(warning,
			"this host keeps etcd data that may be the newest, and the CA key; to discard them, run: "+shellcmd.Line("rm -r", string(kept)))
	}
	if successor == nil {
		return warning
	}
	return shellcmd.Steps("This host was the only etcd member. To keep the cluster, run on "+successor.String()+":", m.takeoverCommands(), warning)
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

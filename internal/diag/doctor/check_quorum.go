package doctor

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cluster/agent"
	"github.com/docker/libnetwork/internal/cluster/membership"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/util/shellcmd"
)

// A lost quorum has many symptoms, but doctor reports it in one finding. A possible cause, such as a full disk, is listed
// before that finding only if there is evidence for it.

// withoutQuorum tells the operator which functions still work without quorum.
const withoutQuorum = "running containers, names, published ports and policies keep working, but networks, services and policies cannot change"

// quorumLost reports whether this host reaches no store with quorum. The etcd members show that before the daemon notices an outage.
func (x *examination) quorumLost() bool {
	if x.cluster.Outage != nil || x.etcd == nil || len(x.etcd.Members) == 0 {
		return x.cluster.Outage != nil
	}
	runs := func(m membership.MemberHealth) bool { return m.Size > 0 }
	stalled := !x.memberServes() && slices.ContainsFunc(x.etcd.Members, runs)
	return x.etcd.Tolerance() < 0 && (!x.cluster.Quorum() || stalled)
}

// memberServes reports whether an etcd member has completed a request that needs quorum.
func (x *examination) memberServes() bool {
	return x.etcd != nil && slices.ContainsFunc(x.etcd.Members, func(m membership.MemberHealth) bool { return m.Err == nil })
}

// symptom lowers a finding to a note while there is no quorum. Use it for findings that the lost quorum explains, such as a
// host that is down.
func (x *examination) symptom(c complaint) complaint {
	if x.quorumLost() {
		c.level = httpapi.LevelInfo
	}
	return c
}

// isOff reports whether another host seems to be switched off: it answers nothing, and no firewall rule or route of this
// host is the cause.
func (x *examination) isOff(p agent.Peer) bool {
	found := x.cluster.inquiries[p.ID]
	silent := p.Down() || len(found.lost) > 0
	return silent && !found.alive && !x.onlyTunnelIsDown(p) && x.obstacles[p.ID].What == ""
}

func (x *examination) checkQuorum() []complaint {
	switch h := x.cluster; {
	case h.Outage != nil && errors.Is(h.Outage.Err, cnm.Forbidden): // for example, this host was removed
		cause, advice, _ := strings.Cut(h.Outage.Err.Error(), "; ")
		return []complaint{wrong(diag.Plain(advice), "the cluster store refuses this host: %s", diag.Plain(cause))}
	case x.quorumLost():
		return append([]complaint{x.lostQuorum()}, x.checkStandby()...)
	case h.Member && !h.Live:
		return []complaint{warn("start the etcd members and check the path to them; until then, this host works from its last view",
			"the cluster store has not answered since the daemon started")}
	case h.Trouble != nil:
		return []complaint{warn("", "some endpoints of this host are not visible to other hosts: %s", diag.Plain(h.Trouble.Error()))}
	}
	return nil
}

// lostQuorum returns the finding about a lost quorum, with its likeliest cause: this host alone is cut off, an external
// store is down, the etcd members cannot reach each other, or some members are unavailable.
func (x *examination) lostQuorum() complaint {
	health := x.cluster
	problem := "this host has no quorum"
	if health.Outage != nil {
		problem += fmt.Sprintf(" (for %s)", time.Since(health.Outage.Since).Round(time.Second))
	}

	// During an outage, a peer's daemon counts as running only if its liveness probes say that it reaches the store.
	stillReachesStore := func(p agent.Peer) bool {
		return health.Outage != nil && health.StateOf(p).Daemon == httpapi.DaemonRunning
	}
	if i := slices.IndexFunc(health.Peers, stillReachesStore); i >= 0 {
		return wrong("restore this host's path to the etcd members, at TCP ports 2386 to 2388; then run: dnet cluster wait",
			"%s, but host %q reaches the store, so the others have quorum; on this host, %s",
			problem, diag.Plain(health.Peers[i].Name), withoutQuorum)
	}

	if x.etcd == nil || len(x.etcd.Members) == 0 {
		// No etcd member is known, as with an external store. quorumLost then implies that Outage is set.
		cause, _, _ := strings.Cut(diag.Plain(health.Outage.Err.Error()), "; ") // the rest is advice
		return wrong("start the servers of the cluster store, or restore the path to them; then run: dnet cluster wait",
			"%s: %s; %s", problem, cause, withoutQuorum)
	}

	var faults, steps []string
	for _, m := range x.etcd.Members {
		if fault, step := x.memberFault(m); fault != "" {
			faults = append(faults, fault)
			if !slices.Contains(steps, step) {
				steps = append(steps, step)
			}
		}
	}
	if len(faults) == 0 {
		return wrong("check that the etcd members reach each other at TCP port 2388, and read their logs; then run: dnet cluster wait",
			"%s: all %d etcd members run, but none serves requests; %s", problem, len(x.etcd.Members), withoutQuorum)
	}
	return wrong(x.quorumAdvice(steps),
		"%s: %d of %d etcd members are unavailable: %s%s; %s",
		problem, len(faults), len(x.etcd.Members), strings.Join(faults, ", "), x.otherHostsDown(), withoutQuorum)
}

// quorumAdvice returns the steps that bring the etcd members back, and what to do if they cannot come back.
//
// It names the command that forces a new quorum only if the cluster has one member. Several members that this host
// cannot reach may have quorum among themselves, and the cluster would split.
func (x *examination) quorumAdvice(steps []string) string {
	restart := strings.Join(steps, "; ") + `; then run "dnet cluster wait"`
	standby := x.etcd.Standby
	// A recovery needs this host's standby backup of the member's data. Written is zero until there is one.
	canRecover := len(x.etcd.Members) == 1 && standby != nil && !standby.Written.IsZero()
	if !canRecover {
		return shellcmd.Steps(restart,
			"If the members' hosts were reinstalled, name all of them in one command, on an administrator host:",
			"  dnet cluster add HOST...",
			"Only if they are gone for good, read how to rebuild the cluster:",
			"  dnet cluster restore --help")
	}

	return shellcmd.Steps(restart,
		"If the member's host was reinstalled, run on this host:",
		"  "+shellcmd.Line("dnet cluster add", x.etcd.Members[0].Address.String()),
		"Only if it is lost for good, or has left the cluster, run on this host:",
		"  dnet cluster recover")
}

// memberFault says why an etcd member is unavailable, and what to do. It returns "" for a member that runs.
func (x *examination) memberFault(m membership.MemberHealth) (state, step string) {
	if m.Err == nil || m.Size > 0 {
		return "", ""
	}
	if m.Address == x.underlay.address {
		if x.etcd.Failure == nil {
			return "", ""
		}
		return "this host's member is not running", "read this host's log"
	}
	name, found, isOff := "the host at "+m.Address.String(), inquiry{}, false
	if i := slices.IndexFunc(x.cluster.Peers, func(p agent.Peer) bool { return p.Address == m.Address }); i >= 0 {
		name, found = fmt.Sprintf("host %q (%s)", diag.Plain(x.cluster.Peers[i].Name), m.Address), x.cluster.inquiries[x.cluster.Peers[i].ID]
		isOff = x.isOff(x.cluster.Peers[i])
	}
	switch {
	case found.elsewhere:
		return name + " answers through the tunnel, but not at that address", fixMoved
	case found.alive && len(found.lost) > 0:
		return name + " is up, but its etcd ports do not answer", "restore the path to TCP ports 2386 to 2388"
	case found.alive:
		return name + " is up, but its member serves no requests", `on each host that is up, run "systemctl start dnet"`
	case !isOff:
		return "the member on " + name + " does not answer", "start the hosts that are down, or restore the path to them"
	}
	return name + " is down or cut off", "start the hosts that are down, or restore the path to them"
}

const fixMoved = `run "dnet doctor" on the host that answers only through the tunnel: its address may have changed`

// otherHostsDown returns a message suffix with the hosts that are off and run no etcd member, or "".
func (x *examination) otherHostsDown() string {
	const most = 5
	var names []string
	for _, p := range x.cluster.Peers {
		if x.isOff(p) && x.memberOn(p) == nil {
			names = append(names, fmt.Sprintf("%q", diag.Plain(p.Name)))
		}
	}
	if len(names) == 0 {
		return ""
	}
	if len(names) > most {
		names = append(names[:most], fmt.Sprintf("and %d more", len(names)-most))
	}
	return "; also down: " + strings.Join(names, ", ")
}

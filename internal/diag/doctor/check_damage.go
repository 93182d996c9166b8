package doctor

import (
	"slices"
	"time"

	"github.com/docker/libnetwork/internal/cluster/membership"
	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/util/shellcmd"
)

// checkStoredData reports damaged files of the cluster membership, lost local records, an etcd member of this host
// that does not run, and data that has diverged from the cluster's.
func (x *examination) checkStoredData() []complaint {
	// x.replaced and x.restored are findings that were collected earlier: about a replaced database file, and about
	// networks and policies after a restore.
	out := slices.Concat(x.replaced, x.checkForks(), x.restored)
	if health := x.etcd; health != nil { // the cluster uses the built-in etcd
		for _, d := range health.Damage {
			out = append(out, damagedFile(d))
		}
		if health.Failure != nil {
			out = append(out, failingMember(health))
		}
		if health.FormerID != "" {
			out = append(out, lostIdentity(health.FormerID, x.instance))
		}
	}

	return append(out, x.lostRecords()...)
}

// lostIdentity returns the finding for a host whose local database has another ID than the cluster has admitted.
func lostIdentity(admittedID, currentID string) complaint {
	fix := shellcmd.Steps("On this host, run:", "  dnet cluster leave --force",
		"On an etcd member, remove both of this host's entries:", "  dnet cluster ls", "  dnet cluster rm HOST-ID",
		joinSteps("that member", thisHost),
		"If this host is a worker, create the token with --role worker.")
	return wrong(fix,
		"this host has lost its identity: the cluster admitted it as %.12s, but its local database has the ID %s",
		admittedID, currentID)
}

// lostRecords reports the records that the local database has lost.
func (x *examination) lostRecords() (out []complaint) {
	const acknowledge = `; then "dnet repair" ends this report`
	for _, loss := range x.losses {
		noticedAt := loss.Noticed.Local().Format(time.DateTime)
		if allLost := loss.Record == ""; allLost {
			out = append(out, warn("create the local networks again, and restart the containers"+acknowledge,
				"this host's records were lost: %s at %s (%s)", loss.Cause, noticedAt, x.storePath))
		} else {
			out = append(out, warn("check the disk, and create again what is missing"+acknowledge,
				"the record %q was found damaged at %s, and is lost: %s (%s)",
				loss.Record, noticedAt, diag.Plain(loss.Cause), x.storePath))
		}
	}
	return out
}

func damagedFile(d membership.Damage) complaint {
	switch {
	case d.Repaired:
		return warn("check the disk; a restart of the daemon ends this report", "the file %s was damaged, and has been repaired: %v", d.File, d.Cause)
	case d.Fatal:
		return wrong(d.Advice, "the file %s is damaged, so this host cannot reach the cluster store, and works from its last view: %v", d.File, d.Cause)
	}
	return warn(d.Advice, "the file %s is damaged: %v", d.File, d.Cause)
}

func failingMember(h *membership.Health) complaint {
	say, fix := wrong, "remove that cause; the daemon keeps restarting the member"
	switch {
	case !h.Failure.Data:
	case h.Tolerance() >= 0:
		say, fix = warn, "wait: the other members have quorum, so this member moves its data to cluster-copies/ and gets theirs"
	case len(h.Members) == 1 && h.Failure.Voter:
		fix = shellcmd.Steps("This is the only etcd member. If the cluster has a second administrator host, restore its standby backup. On that host, run:",
			"  dnet cluster restore /var/lib/libnetwork/cluster/standby",
			"Otherwise restore a backup on this host:", "  dnet cluster restore FILE")
	default:
		fix = shellcmd.Steps("Start the other etcd members, and check the path to them. This member gets their data once they have quorum.",
			"If they are running but have no quorum, recover on a healthy member, or restore a backup. For both, see:", "  dnet cluster restore --help")
	}
	return say(fix, "this host's etcd member is not running: %s", diag.Plain(h.Failure.Err.Error()))
}

// checkClusterAddress reports that this host's address has changed, and that it reaches no etcd member to announce the new one. The other
// hosts' addresses may have changed too, so the advice is to look for quorum on them before any recovery.
func (x *examination) checkClusterAddress() []complaint {
	if x.etcd == nil || x.etcd.Moved == nil {
		return nil
	}
	moved := x.etcd.Moved
	fix := shellcmd.Steps("Give this host its old address back. Otherwise look for quorum on each other host:", "  dnet cluster ls", joinSteps("an etcd member that has quorum", thisHost))
	switch {
	case moved.OnlyMember:
		fix = shellcmd.Steps("Give this host its old address back. It is the only etcd member, so it can also move the cluster to its new address:", "  dnet cluster recover")
	case moved.Member:
		fix = shellcmd.Steps(fix, "Only if no host has quorum, as when all have new addresses, run on one etcd member:", "  dnet cluster recover")
	}
	return []complaint{wrong(fix, "this host's address has changed: it no longer has its cluster address %s, and no etcd member answers at the addresses that it knows", moved.From)}
}

package doctor

import (
	"slices"
	"time"

	"github.com/docker/libnetwork/internal/cluster/membership"
	"github.com/docker/libnetwork/internal/diag"
)

// checkStoredData reports damaged files of the cluster membership, lost local records, an etcd member of this host
// that does not run, and data that has parted from the cluster's.
func (x *examination) checkStoredData() []complaint {
	out := slices.Concat(x.replaced, x.checkForks())
	if h := x.etcd; h != nil {
		for _, d := range h.Damage {
			out = append(out, damagedFile(d))
		}
		if h.Failure != nil {
			out = append(out, failingMember(h))
		}
		if h.FormerID != "" {
			out = append(out, wrong(`run "dnet cluster leave --force" here, remove both entries with "dnet cluster rm" on another host, and join again`,
				"this host has lost its identity: the cluster admitted it as %.12s, but its local database has the ID %s", h.FormerID, x.instance))
		}
	}
	const acknowledge = `; then "dnet repair" ends this report`
	for _, l := range x.losses {
		found := l.Noticed.Local().Format(time.DateTime)
		if l.Record == "" {
			out = append(out, warn("create the local networks again, and restart the containers"+acknowledge,
				"this host's records were lost: %s at %s (%s)", l.Cause, found, x.storePath))
		} else {
			out = append(out, warn("check the disk, and create again what is missing"+acknowledge,
				"the record %q was found damaged at %s, and is lost: %s (%s)", l.Record, found, diag.Plain(l.Cause), x.storePath))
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
		say, fix = warn, "wait: it sets its data aside, and gets that of the other members, which have quorum"
	case len(h.Members) == 1 && h.Failure.Voter:
		fix = `it is the only member, so restore a backup here with "dnet cluster restore"`
	default:
		fix = "start the other etcd members, and check the path to them: it gets their data once they have quorum; " +
			"if they run and have none, recover on one that has no such error, or restore a backup: see docs/operations/backup.md"
	}
	return say(fix, "this host's etcd member is not running: %s", diag.Plain(h.Failure.Err.Error()))
}

// checkClusterAddress reports a host that has lost its cluster address, and finds no etcd member to tell. It cannot know
// whether the others have moved too, so the advice starts with the look at them that decides it.
func (x *examination) checkClusterAddress() []complaint {
	if x.etcd == nil || x.etcd.Moved == nil {
		return nil
	}
	moved := x.etcd.Moved
	fix := `give it that address back, or run "dnet cluster ls" on the other hosts: if one has quorum, run here the line that "dnet cluster token" prints there`
	switch {
	case moved.OnlyMember:
		fix = `give it that address back, or move the cluster to the new one with "dnet cluster recover": this host is its only etcd member`
	case moved.Member:
		fix += `; only if none has, as when all have new addresses, run "dnet cluster recover" on one etcd member`
	}
	return []complaint{wrong(fix, "this host's address has changed: it no longer has its cluster address %s, and no etcd member answers at the addresses that it knows", moved.From)}
}

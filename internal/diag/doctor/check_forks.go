package doctor

import (
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/docker/libnetwork/internal/cluster/membership"
	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/util/shellcmd"
)

// maxLacking is the maximum number of changes that a finding about diverged etcd data lists.
const maxLacking = 20

// thisHost is how advice names the host on which doctor runs.
const thisHost = "this host"

// joinSteps returns the advice that makes one host join through another.
func joinSteps(member, joining string) string {
	return shellcmd.Steps("On "+member+", run:", "  dnet cluster token", "Then run the printed join command on "+joining+".")
}

// checkForks reports a cluster that has split, and the etcd data that this host has set aside.
func (x *examination) checkForks() (out []complaint) {
	obeyed := x.forks.Obeyed.String()
	if x.forks.Obeyed == x.underlay.address {
		obeyed = thisHost
	}
	for _, rival := range x.forks.Rivals {
		switch {
		case rival.Address == x.underlay.address:
			out = append(out, unusedOwnMember(rival, obeyed))
		case !x.forks.Obeyed.IsValid() && !rival.Newer && x.cluster.Outage == nil && x.memberServes():
			out = append(out, wrong("Run this command again, to learn which side has the newer data.",
				"split brain: the etcd member at %s has quorum too, and this host's members did not answer in time to compare the two sides", rival.Address))
		default:
			out = append(out, rivalMember(rival, x.forks, obeyed))
		}
	}
	for _, kept := range x.forks.Copies {
		out = append(out, keptCopy(kept))
	}
	return out
}

// rivalMember returns the finding for a split brain, in which another host's etcd member has a quorum of its own. obeyed names an etcd
// member of this host's cluster. Advising a join is safe, because the joining host sets its etcd data aside instead of deleting it.
func rivalMember(rival membership.Rival, forks membership.Forks, obeyed string) complaint {
	other := rival.Address.String()
	joinOther := shellcmd.Steps(joinSteps(other, thisHost), describeRollback(rival, rival.OnlyHere, thisHost))
	otherJoins := shellcmd.Steps(joinSteps(obeyed, other), describeRollback(rival, rival.OnlyThere, other))

	switch {
	case rival.Newer:
		return wrong(shellcmd.Steps(joinOther,
			fmt.Sprintf("If %s has only tried out a backup, or was removed from the cluster, run on that host instead:", other),
			"  systemctl stop dnet.socket dnet.service"),
			"split brain: the etcd member at %s has quorum, and was recovered, restored or given new members later than this host's members", other)
	case rival.Older:
		return wrong(otherJoins, "split brain: the etcd member at %s runs a cluster of its own, because it was reverted or has missed a recovery", other)
	case forks.Obeyed.IsValid(): // this host's side has quorum too, and neither side descends from the other
		return wrong(shellcmd.Steps("Choose the side to keep, and join each host of the other side to it. To keep the data of "+other+":", joinOther,
			"To keep this host's data instead:", otherJoins),
			"split brain: the etcd member at %s has quorum too, and neither side has all of the other's changes", other)
	}

	// Only the rival has quorum. If this host is a voting member with data, it can recover instead of joining the
	// rival.
	fix := shellcmd.Steps("Start the etcd members that have the newer data.",
		`Only if they are lost, restore a newer backup, as "dnet cluster restore --help" describes, or accept the older data:`, joinOther)
	if forks.HasData {
		fix = shellcmd.Steps("Start the etcd members that have the newer data. Only if they are lost, recover from this host's data. On this host, run:", "  dnet cluster recover")
	}
	return wrong(fix, "the etcd member at %s was reverted to older data, so this host ignores it, and has no quorum", other)
}

// unusedOwnMember returns the finding for a local etcd member that has quorum, but that the daemon does not use.
func unusedOwnMember(own membership.Rival, obeyed string) complaint {
	if own.Older {
		// The local member is the rival here, so OnlyThere has the changes that this host would lose.
		return wrong(shellcmd.Steps(joinSteps(obeyed, thisHost), describeRollback(own, own.OnlyThere, thisHost)),
			"this host's etcd member was reverted to older data, and runs a cluster of its own")
	}
	return warn("The daemon follows within seconds, once it can save the new member list. If this lasts, check that the disk has room, and read the daemon's log.",
		"this host's etcd member has quorum, but the daemon still uses an earlier list of members")
}

// describeRollback tells the operator what is lost when a host joins the other side of a split brain. changes describes
// the changes that only joiningHost's side has; they are known only if the two sides' data could be compared. Policies
// are listed separately, because the later change wins, whichever side made it.
func describeRollback(rival membership.Rival, changes []string, joiningHost string) string {
	switch {
	case !rival.Compared:
		return fmt.Sprintf(`The join rolls back the changes that only %[1]s's side has. Its etcd data moves to cluster-copies/, and "dnet doctor" on %[1]s then lists them.`, joiningHost)
	case len(changes) == 0:
		return "The join rolls back no network, service, policy or host."
	}

	var lost, policies []string
	for _, change := range changes {
		if strings.HasPrefix(strings.TrimPrefix(change, "the removal of "), "policy ") {
			policies = append(policies, change)
		} else {
			lost = append(lost, change)
		}
	}

	text := ""
	if len(lost) > 0 {
		text = fmt.Sprintf("The join rolls back: %s. ", listChanges(lost))
	}
	if len(policies) > 0 {
		text += fmt.Sprintf("The later change of each policy wins, so check afterwards: %s. ", listChanges(policies))
	}
	return text + "A member that joins keeps its etcd data in cluster-copies/."
}

// listChanges returns the first maxLacking names, and the number of the others.
func listChanges(changes []string) string {
	var names []string
	for _, name := range changes[:min(len(changes), maxLacking)] {
		names = append(names, diag.Plain(name))
	}
	if more := len(changes) - len(names); more > 0 {
		names = append(names, fmt.Sprintf("and %d more", more))
	}
	return strings.Join(names, ", ")
}

func keptCopy(c membership.Copy) complaint {
	copied := fmt.Sprintf("the copy %s of etcd data, last changed at %s,", c.Path, c.Written.Local().Format(time.DateTime))
	discard := shellcmd.Steps("To discard the copy, run:", "  "+shellcmd.Line("rm -r", string(c.Path)))
	switch {
	case len(c.Lacking) > 0:
		return warn(shellcmd.Steps("If you want these changes, repeat them, or restore the copy, which rolls back the changes that only the cluster has.",
			"To restore it, stop the daemons of the other etcd members until this command has finished:",
			"  "+shellcmd.Line("dnet cluster restore", string(c.Path)), discard),
			"%s has changes that the cluster lacks: %s", copied, listChanges(c.Lacking))
	case c.Foreign:
		return inform(shellcmd.Steps(`"dnet cluster restore" takes the copy like a backup.`, discard), "%s is of a cluster that this host is not in", copied)
	case c.Err != nil:
		return inform(shellcmd.Steps("Keep it until the cluster is known to have all changes. To see what it holds, run:", "  "+shellcmd.Line("dnet cluster restore --dry-run", string(c.Path))),
			"%s cannot be compared with the cluster's: %s", copied, diag.Plain(c.Err.Error()))
	}
	return inform(discard, "%s has no change that the cluster lacks", copied)
}

// replacedDatabase reports that the daemon's open database is no longer the file at path, as when a file system is mounted over it.
// opened describes the file that the daemon opened at its start, and may be nil.
func replacedDatabase(path string, opened os.FileInfo) []complaint {
	if opened == nil {
		return nil
	}
	switch now, err := os.Stat(path); {
	case err != nil:
		return []complaint{wrong("mount its file system again, or put the file back; a restart of the daemon without it loses this host's records",
			"the daemon's database is no longer at its path: %v", err)}
	case !os.SameFile(opened, now):
		return []complaint{wrong("restart the daemon, and let it start after the mount, as RequiresMountsFor does in its systemd unit",
			"the daemon uses another database than the one that is now at %s, as when the data directory is mounted after its start", path)}
	}
	return nil
}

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

// maxLacking is how many of a copy's changes a finding names.
const maxLacking = 20

// checkForks reports a cluster that has split, and the etcd data that this host has set aside.
func (x *examination) checkForks() (out []complaint) {
	for _, rival := range x.forks.Rivals {
		out = append(out, rivalMember(rival, x.forks, rival.Address == x.underlay.address))
	}
	for _, kept := range x.forks.Copies {
		out = append(out, keptCopy(kept))
	}
	return out
}

// rivalMember returns the finding about a member that runs a cluster of its own. A join sets the joining host's data
// aside, so no advice loses any.
func rivalMember(rival membership.Rival, forks membership.Forks, here bool) complaint {
	joinThere := fmt.Sprintf(`run here the line that "dnet cluster token" prints on %s`, rival.Address)
	switch {
	case rival.Newer:
		return wrong(joinThere+", which sets this host's etcd data aside; but if you have removed that host, make it leave instead",
			"the cluster has split: the etcd member at %s has quorum, and a later recovery, restore or membership than the members that this host uses", rival.Address)
	case rival.Older && !here:
		return wrong(fmt.Sprintf(`run on %s the line that "dnet cluster token" prints here; its etcd data is set aside`, rival.Address),
			"the etcd member at %s was reverted, or has missed a recovery or a restore: it runs a cluster of its own, which this host does not obey", rival.Address)
	case rival.Older:
		return wrong(`run here the line that "dnet cluster token" prints on another etcd member; this host's etcd data is set aside`,
			"this host's etcd member was reverted to older data, and runs a cluster of its own")
	case forks.Quorum:
		return wrong("choose the data to keep, and let the other side's hosts join it, which sets their etcd data aside: to keep the other data, "+joinThere,
			"the cluster has split: the etcd member at %s has quorum too, and neither side has all of the other's changes", rival.Address)
	}
	fix := "start the etcd members that have the newer data; only if they are lost, "
	if forks.HasData {
		fix += `run "dnet cluster recover" here, which keeps this host's data in force`
	} else {
		fix += "see docs/operations/backup.md, or accept the older data: " + joinThere
	}
	return wrong(fix, "the etcd member at %s was reverted to older data, so this host does not obey it, and has no quorum", rival.Address)
}

func keptCopy(c membership.Copy) complaint {
	copied := fmt.Sprintf("the copy %s of etcd data, last changed at %s,", c.Path, c.Written.Local().Format(time.DateTime))
	discard := "to discard it, run: " + shellcmd.Line("rm -r", string(c.Path))
	switch {
	case len(c.Lacking) > 0:
		var names []string
		for _, name := range c.Lacking[:min(len(c.Lacking), maxLacking)] {
			names = append(names, diag.Plain(name))
		}
		list := strings.Join(names, ", ")
		if more := len(c.Lacking) - len(names); more > 0 {
			list += fmt.Sprintf(", and %d more", more)
		}
		return warn("repeat these changes, or put the copy back in force as in docs/operations/backup.md; "+discard,
			"%s has changes that the cluster lacks: %s", copied, list)
	case c.Foreign:
		return inform(`"dnet cluster restore" takes it like a backup; `+discard, "%s is of a cluster that this host is not in", copied)
	case c.Err != nil:
		return inform("keep it until the cluster is known to have all changes", "%s cannot be compared with the cluster's: %s", copied, diag.Plain(c.Err.Error()))
	}
	return inform(discard, "%s has no change that the cluster lacks", copied)
}

// replacedDatabase reports a database that is no longer the file at its path. Opened is that file at the daemon's
// start, or nil.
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

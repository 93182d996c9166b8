// Package histories plays generated histories of an operator on real daemons with real etcd, and checks that no command and no
// self-repair destroys the newest data. It has tests only.
//
// A history is a sequence of operator actions and failures on two to four hosts, with one container on each. A third of the
// histories use only two hosts. The generator picks two sequences that are known to be dangerous, such as reverting two etcd
// members to snapshots, or restoring a backup while the cluster has quorum. It then drops and inserts steps at random. A
// step can:
//
//   - change a policy or a service, or delete and recreate the containers' network;
//   - snapshot, revert or wipe a host's disk;
//   - back up, restore or recover the cluster;
//   - remove or purge a host, or make it join or leave;
//   - cut off, reconnect, power off or boot a host, or restart its daemon.
//
// After the last step, all hosts boot and reconnect, and the test waits for the cluster to heal. It intervenes only with
// commands that "dnet doctor", an error message or docs/operations/backup.md tells an operator to run. A failure message
// begins with the name of the rule that was broken:
//
//   - lost: Each acknowledged change is in effect, or in a copy that "doctor" reports, unless the history wiped or reverted
//     every disk that held it. A disk holds a change once an etcd database on it does. A backup counts only once it is
//     restored.
//   - displaced: A change stays in effect, unless a "recover" or "restore" succeeded without it, only reverted members
//     stored it, or the history left fewer than two members with it. Both commands refuse while they can reach a quorum.
//   - split: The hosts end as one cluster, with all its members running and the same policies and services. A history that
//     destroyed all data and has no backup is excused.
//   - unreachable: Each container's name leads to it from another host. A container that the history left running is
//     restarted only if "doctor" says so.
//
// To run them:
//
//	sudo make search ONLY=test/histories                                                      # new seeds
//	sudo LIBNETWORK_LONG=1 LIBNETWORK_SEEDS=7 go test ./test/histories -args -logs /tmp/logs  # keeps the steps and the whole logs
//
// A failure prints the steps, each command's output and the end of each host's log. A seed repeats the steps but not their
// timing, so a race may need several runs. "make test" runs no histories against real daemons; it only tests the model that
// judges them.
//
// A seed determines the steps, but not their results: a command may be refused, or find no quorum. The model records what
// happened. Each change contains a unique marker, so a search of the etcd databases shows which disks hold it.
//
// To add a kind of step, add it to steps_test.go, and its command and its effect on the model to play_linux_test.go.
package histories

// Package deploy tests dnet compose with real Docker, Compose and sshd. It has tests only.
//
// # Generated deployments
//
// From a random seed, a test draws where the checkout is: on a host, with or without the line "project: directory", or on a
// laptop. It then generates a series of changes to a Compose project on three hosts. It adds, renames, moves,
// scales and removes services, rebuilds and breaks images, edits files in the project and on its hosts, and cuts a host's
// power. After each change, the test runs "dnet compose up", disrupts it at a random point with an interrupt, a kill or an
// injected failure, and then runs it again. test/deploy/story checks these rules:
//
//   - No volume is lost, and no file that was created or edited on a host is overwritten. A service that moves starts with
//     all of its data, unless it is named with --leave-data.
//   - A single-host service never runs twice, except with start-first, while it shrinks from several hosts, or when a failed
//     host returns with the service's old container.
//   - If "up" refuses to deploy, it has changed nothing. A bad image reaches at most one host, however often the command is
//     repeated.
//   - After exit status 0, the hosts run what the project's files describe, and all replicas have the same image and
//     read-only files, unless a warning has named the file.
//   - A successful command stops and deletes only what its dry run has named, and no container starts before its conditions
//     in depends_on can be met.
//   - A recreated container keeps its anonymous volume, and every printed command has the -p of the project.
//   - A second project with the same service name and tag is never touched, and touches nothing.
//   - After a disrupted "rollback", both "rollback" and "up" can finish.
//   - The repeated command finishes the job, and a third one does nothing.
//
// "make test" plays a few fixed seeds on simulated hosts in virtual time (cmd/dnet-compose/internal/deploy), and "make long
// ONLY=full-generated" some dozens. "make search" plays new seeds, on real hosts too. The simulated runs also check that "up"
// takes each backend out of load balancing and drains its connections before stopping it, and that no running backend is left
// out afterwards.
//
// Other tests disrupt an update, a move and a rollback at every fourth request, and in the long form at each.
// TestLargeProject moves 30 databases and rolls back 30 services on 30 hosts in the long form.
//
// TestGeneratedImages generates other changes: a database, a web service and a second project share one tag, and all images
// are dated 1970. No service may ever run an image that the user has not asked for, also after "down".
//
// TestGeneratedTargets, in simulation only, deploys one checkout as two targets with fixed or own names of volumes, networks and
// images, and absolute paths. No target may get or delete what the other has, and none is refused without that reason.
//
// TestGeneratedHistories removes the traces from which a command could infer the project's history. It runs "down" and "rm"
// around moves, prunes images, restarts with a new file between releases, reinstalls hosts or cuts their power, rolls back
// from other hosts without files, and runs the commands that refusals print. On simulated hosts it also deploys from another
// directory and under another login, runs a task, reverts hosts to snapshots, starts old containers, and uses plain Compose
// after "down". A rollback must end with what ran before the last change, the database must never start on older or missing
// data unless the command says so, and no row may be lost.
//
// TestGeneratedCheckouts deploys one mounted directory from two hosts, as two logins, and from fresh clones that are older,
// lack an ignored key, or have lost the mount. It checks that a host keeps a copy of each version that a command removes,
// that a checkout removes only versions that it knows, and that it is never refused its own files. It runs in simulation,
// and on real hosts with sudo.
//
// TestGeneratedIgnoredMounts, in simulation only, mounts a build and a development database that Git does not track. No host may
// get them without the user's consent, and nothing that a container has written may be lost or mixed with the checkout's files.
//
// TestGeneratedHolds, on real hosts only, has a client that resolves a name once, and kills the command, the agent or the daemon
// while new connections wait.
//
// # Comparison with Docker Compose
//
// TestSameAsCompose runs one project and one sequence of commands twice, with real Docker: by "docker compose" on one host,
// and by "dnet compose" on two. After each command it compares the exit status, which containers run or were recreated, the
// order along depends_on, and what clients get. "stop" and "down" must do exactly what their dry run has named. Only the
// differences in docs/reference/compose.md are allowed, and a test keeps that table equal to its own.
//
// TestContainerSeesDockersBridge and TestHostSeesDockersBridge compare one host's network in the same way: what a container sees,
// and who reaches it from each of the host's links after other programs have added their firewall rules.
//
// "make test" plays one short sequence. "make long ONLY=deploy-compare" plays three fixed seeds, which choose the
// placement, the conditions and the commands. Every third runs from a machine outside the cluster. TestHelpOfCompose fails
// if Compose's help has a command or flag that "dnet compose" neither accepts nor refuses with a reason.
//
// TestNeverWorseThanCompose, a long test, runs a table of releases with both programs at once, on one server with nginx, gunicorn,
// PostgreSQL and SQLite. Clients write notes meanwhile, and give up after 3 s or after a minute. "dnet compose" must not lose an
// acknowledged note, fail a release whose new version serves with plain Compose, or lose clearly more requests.
package deploy

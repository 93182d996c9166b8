// Package histories plays generated histories of an operator on real daemons with real etcd, and checks that no command and no
// self-repair destroys the newest data. It has tests only; docs/internals/scenarios.md gives the rules and the commands.
//
// A seed determines the steps, but not their results: a command may be refused, or find no quorum. The model records what
// happened. Each change contains a unique marker, so a search of the etcd databases shows which disks hold it.
//
// To add a kind of step, add it to steps_test.go, and its command and its effect on the model to play_linux_test.go.
package histories

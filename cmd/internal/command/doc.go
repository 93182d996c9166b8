// Package command implements the CLI of dnet, and the few commands of dnetd. Each command calls the daemon through package client and
// prints the reply. exec and run also start a process in a container's namespace, with package kernel/enter.
//
// Arguments are validated before any request. An error goes to stderr, with advice on a second line. The exit code gives the kind of
// error (api.ExitCode); run and exec exit with their process's code.
package command

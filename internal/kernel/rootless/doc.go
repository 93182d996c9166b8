// Package rootless lets an unprivileged user run container networks, in a user namespace in which that user is root.
// The daemon runs there, and so does each command that talks to it. The program pasta connects its network namespace to
// the machine's, and relays the ports that containers publish.
//
// The namespaces last as long as any process runs in them, even if the daemon exits.
package rootless

// Package rootless lets an unprivileged user run container networks, in a user namespace in which that user is root.
// The program pasta connects the network namespace that serves as the host to the machine's.
//
// A rootless daemon runs in that network namespace, and so does each command that talks to it. The namespaces last as long
// as any process runs in them, even if the daemon exits.
//
// A rootless program that embeds the engine stays in the machine's network namespace. Its namespaces end with it.
package rootless

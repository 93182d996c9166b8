package engine

import impl "github.com/docker/libnetwork/internal/engine"

// Rootless lets an ordinary user's program open an engine. Call it first in main: it executes the program again, with the
// same process ID, in a user namespace in which the user is root. It returns nil in that second run, and at once in a
// process that has root's privileges. Whatever precedes the call, such as package initialization, therefore runs twice.
//
// The rest applies only to an ordinary user. The program's own sockets stay on the machine's network. Each engine treats
// a private network namespace as its host, and connects it to the machine's network with the program pasta, unless
// Config.HostNamespace names another. The default DataDir is libnetwork in the user's data directory, and the default
// ExecRoot is below DataDir.
//
// [Container.Command] gives each process a further user namespace, so that it can neither leave its container nor change
// its policies. Whatever its Credential, the process accesses files as the program's user.
//
// The error is Forbidden if the system does not allow user namespaces, and says how to allow them.
func Rootless() error { return impl.Rootless() }

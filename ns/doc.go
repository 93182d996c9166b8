// Package ns remembers the Linux network namespace that the process started in. It exists for users of the legacy
// libnetwork API that switch namespaces themselves; a controller does not need it.
package ns

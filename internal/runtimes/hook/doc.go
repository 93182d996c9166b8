// Package hook implements dnet-hook, which connects a container to its networks when a runtime without network support,
// such as runc or crun, starts it. The runtime calls it as an OCI runtime hook, with the container's state on standard
// input.
//
// There are three commands:
//
//   - attach, a createRuntime or prestart hook, asks the daemon for a sandbox on the container's network namespace, and
//     connects it to the networks that the container's annotations name. If anything fails it rolls back, and the
//     runtime aborts the container.
//   - detach, a poststop hook, removes all of that. It is idempotent, and needs neither the container's process nor its
//     bundle. The daemon does the same when the container's init process exits, in case the runtime does not call the
//     hook.
//   - setkey, which also runs if the binary is named libnetwork-setkey, is the legacy library's hook. It sets the
//     namespace of a sandbox that another program created with OptionUseExternalKey. See libnetwork.SetExternalKey.
//
// The user documentation is docs/runtimes/oci-hook.md. [Run] is the entry point, so a Go program that uses the library
// can be its own hook by calling it.
package hook

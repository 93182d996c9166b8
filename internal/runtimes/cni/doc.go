// Package cni is a plugin for the Container Network Interface (CNI), specification versions 0.3.0 to 1.1.0. Runtimes
// such as containerd, CRI-O and podman run it whenever a container starts or stops. The binary is cmd/dnet-cni.
//
// This one plugin replaces a chain of others: it handles interfaces, addresses, published ports, bandwidth and names.
// It makes dnet's REST API calls to one of two backends:
//
//   - Without a daemon: an in-process engine with its own records, opened for one operation. Nothing runs between
//     operations, and a file lock serialises them. Package daemonless provides that engine.
//   - With the key "socket": the dnet daemon, whose containers can then share networks and names with the runtime's.
//
// Podman 5 no longer supports CNI. RunNetavark serves it through netavark's plugin protocol, always with the daemon.
// That binary is cmd/dnet-netavark.
//
// A setting that would have no effect is rejected. DEL needs only the location of the records, and succeeds if nothing
// is left to delete.
package cni

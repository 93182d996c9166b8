// Package cni is a plugin for the Container Network Interface (CNI), in the versions 0.3.0
// to 1.1.0 of its specification: runtimes such as containerd, CRI-O and podman start it for
// each container that comes or goes. The program is cmd/dnet-cni.
//
// One plugin does what takes several others together: interfaces, addresses, published
// ports, bandwidth, names. It asks for them by the HTTP interface of dnet, and who answers is one
// of two:
//
//   - without a daemon: an engine in this process, opened on records of its own for the one
//     operation. Between operations nothing runs. A file lock keeps two of them apart.
//     Package daemonless has that engine.
//   - with the key "socket": the daemon dnet, whose containers and those of the runtime can
//     then share networks and names.
//
// Podman 5 has no CNI any more: RunNetavark does the same for it, always by the daemon, in the
// protocol that netavark has for its plugins. That program is cmd/dnet-netavark.
//
// Whatever the configuration says that would not be done is refused. Deletions need no
// more of it than where the records are, and succeed if there is nothing left.
package cni

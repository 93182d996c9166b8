// Package project holds a project: the Compose model, and the lines of compose.hosts that give its services their hosts. A
// Project never changes once it has been loaded. The package reads no file and asks no host.
//
// The packages of dnet compose use these terms, each with one meaning:
//
//   - A project is a Compose project with its compose.hosts. Its name identifies it on the hosts.
//   - A checkout is the directory with the project's files from which a command runs, on a host or on any other machine. A
//     command without the project's files counts as running in an empty checkout.
//   - The project's directory is where the hosts keep its mounted files and data. On one host, it may be the checkout.
//   - A target is one of several deployments that a checkout describes, such as staging. It has a file of its own in the
//     place of compose.hosts.
//   - A deployment is one command that may change containers or their mounted files. Its plan.Kind says whether it deploys
//     definitions, restores earlier versions, or only delivers files. Its rollout is the part that replaces containers.
//   - A step is one run of Docker Compose on one host, within a deployment.
//   - A version is all that is needed to deploy one service again: its definition, its image and its mounted files. The
//     rollback target of a service is the last version that was healthy when a deployment began to change the service.
//   - The record is what the project's hosts remember of it: each service's current version and rollback target, the last
//     deployment, and where the data is.
//
// A service is "placed" on the hosts that compose.hosts gives it. A network's "key" is its name within the Compose file,
// without the project's prefix. A "release" is a release of dnet, Docker or Compose.
package project

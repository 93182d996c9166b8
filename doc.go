// Package libnetwork implements the Container Network Model: a sandbox is a container's network stack, a network is a
// set of endpoints that can reach each other, and an endpoint that joins a sandbox gives it an interface.
//
// Start with [New], which returns a [NetworkController]. Use it to create a [Network] and a [Sandbox], then create an
// [Endpoint] in the network and join it to the sandbox. These objects outlive the process, and a new controller on the
// same data directory restores them.
//
// This package is compatible with the API of Docker's libnetwork. It is a thin layer over package engine, which new
// programs may prefer: it takes contexts and plain option values.
//
// # How it works
//
// Networks, endpoints and sandboxes are records in a store. Links, addresses, routes and firewall rules are derived
// from those records. Each operation describes which records change, and a single commit path reserves their resources,
// stores them, applies them to the kernel and makes them visible to readers. If a step fails, the earlier steps are
// rolled back.
//
// After a crash, the next controller creates the links that are missing for its records, and deletes links that are
// marked as its own but have no record. See docs/internals/design.md for details.
//
// # Concurrency
//
// All methods are safe for concurrent use. Reads never wait for an operation. Operations wait for each other only if
// they change the same network, endpoint or sandbox.
package libnetwork

// Package libnetwork gives containers networks, by the Container Network Model: a
// sandbox is a container's network stack, a network is a set of endpoints that reach
// each other, and an endpoint that joins a sandbox gives it an interface.
//
// [New] returns a controller; everything else comes from it. What it makes stays
// when the program ends, and a new controller on the same data dir finds it again.
//
// This is the API of 2017, in its own names. New programs may prefer package engine, which does the
// work: there a context comes first, and options are plain values.
//
// # How it works
//
// Records are the truth. Networks, endpoints and sandboxes are values in a store; links, addresses,
// routes and the rules of the packet filter are computed from them. An operation says which records
// change, and one function reserves what the new ones need, commits them, makes the machine hold what
// they describe, and makes them known. A step that fails takes back all before it.
//
// A controller that dies on the way leaves records that a restart completes, or links with its mark
// that a restart deletes. docs/internals/design.md has more.
//
// # Concurrency
//
// All methods may be called at once. Readers wait for no operation; operations wait for each other if they change the same
// network, endpoint or sandbox.
package libnetwork

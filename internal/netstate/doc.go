// Package netstate describes the contents of a network namespace (links, addresses, routes, neighbours, sysctls and
// firewall intents) as plain values.
//
// A [Part] is what one owner (a network, an endpoint or a sandbox) contributes to one namespace, and a list of parts is
// a complete desired state. [Diff] turns two such lists into [Changes], an ordered list of steps that package kernel
// applies. This package makes no system calls and knows nothing about the container network model.
package netstate

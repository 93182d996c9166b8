// Package client is the Go client for the REST API of a dnet daemon, over a Unix socket or TCP.
//
//	c, err := client.New("")
//	networks, err := c.Networks(ctx, client.NetworkFilter{})
//
// The request and response types are in package [httpapi].
//
// Every request takes a context, which is its only timeout. Errors reported by the daemon, and failures to reach it,
// match *[httpapi.Error] with errors.As, and an error kind such as engine.NotFound with errors.Is.
//
// A network, endpoint, service or sandbox can be identified by its ID, a unique ID prefix or its name, and a sandbox
// also by its container's ID.
package client

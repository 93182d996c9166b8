// Package daemon implements dnetd. [Run] reads the configuration, opens the engine, serves the REST API and shuts down gracefully.
// Containers stay connected when the daemon exits, and the next one adopts them.
package daemon

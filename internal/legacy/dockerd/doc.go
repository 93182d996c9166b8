// Package dockerd holds the initialisation that a Docker Engine built on this library needs. It is empty without the
// build tag dockerengine: see docs/library/docker-engine.md.
package dockerd

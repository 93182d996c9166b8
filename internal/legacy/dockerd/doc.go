// Package dockerd is what a Docker Engine links with the library, beside what it calls. It is empty without the build tag
// dockerengine: see docs/library/docker-engine.md.
package dockerd

//go:build dockerengine

package kernel

// insideDocker is true in a Docker Engine that is built on this library.
const insideDocker = true

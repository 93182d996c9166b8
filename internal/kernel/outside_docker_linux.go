//go:build !dockerengine

package kernel

const insideDocker = false

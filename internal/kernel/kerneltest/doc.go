// Package kerneltest provides test helpers for users of package kernel: a fake host, scratch namespaces, the test suite
// that every [kernel.Host] must pass, and hosts that fail on demand.
package kerneltest

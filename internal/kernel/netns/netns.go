// Package netns creates, pins, opens and enters network namespaces.
//
// A namespace lives as long as something refers to it. Pinning it, by a bind mount over an empty file, keeps it alive
// without a process. The package starts no processes: a thread enters the namespace and returns, and a thread that
// cannot return is terminated.
//
// On systems other than Linux every function returns an error of kind Unsupported.
package netns

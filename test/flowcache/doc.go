// Package flowcache tests the eBPF flow cache with packets, between two hosts and a machine outside.
package flowcache

// Package overlay tests overlay networks, their encryption and the gossip cluster across hosts.
package overlay

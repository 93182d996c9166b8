// Package gossip tests our gossip database beside that of Docker Engine 29, or of 28 with the build tag docker28: one program
// cannot link both. It is a module of its own, as these are no dependencies of the library.
package gossip

// Package types holds the plain values of the public API: ports and protocols, routes, statistics, helpers for net.IP
// and net.IPNet, and the marker interfaces that distinguish kinds of errors.
//
// It uses the types of package net, as the legacy API does. Every helper accepts nil.
package types

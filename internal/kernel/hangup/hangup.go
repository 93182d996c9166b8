// Package hangup detects, without reading or blocking, whether the peer has closed a connection, so that a sender can
// avoid writing to it.
//
// On systems other than Linux it always reports false, and the next read fails instead.
package hangup

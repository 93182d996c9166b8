package rig

import (
	"slices"
	"time"
)

// SetDistance adds a round-trip time to the host's store requests, probes and election messages. The distances of two hosts add up.
func (u *Uplink) SetDistance(d time.Duration) { u.distance.Store(int64(d)) }

// roundTrip returns the round-trip time to another host.
func (u *Uplink) roundTrip(other *Uplink) time.Duration {
	return time.Duration(u.distance.Load() + other.distance.Load())
}

// storeRoundTrip returns the round-trip time to the store.
func (u *Uplink) storeRoundTrip() time.Duration {
	return time.Duration(u.distance.Load() + u.latency.Load())
}

// inbox holds a socket's messages in the order of their arrival, including those that are still travelling.
type inbox[T any] []arrival[T]

type arrival[T any] struct {
	at      time.Time
	message T
}

// add adds a message that arrives after a delay.
func (b *inbox[T]) add(delay time.Duration, message T) {
	at := time.Now().Add(delay)
	*b = slices.Insert(*b, b.countUntil(at), arrival[T]{at, message})
}

// take removes and returns the messages that have arrived.
func (b *inbox[T]) take() (out []T) {
	count := b.countUntil(time.Now())
	for _, a := range (*b)[:count] {
		out = append(out, a.message)
	}
	*b = slices.Delete(*b, 0, count)
	return out
}

// countUntil returns the number of messages that arrive by the given time.
func (b *inbox[T]) countUntil(t time.Time) int {
	if i := slices.IndexFunc(*b, func(a arrival[T]) bool { return a.at.After(t) }); i >= 0 {
		return i
	}
	return len(*b)
}

package cnm

import (
	"testing"
	"time"
)

// A hold drops a port's new connections, so neither a wrong clock nor a forged record may make it last.
func TestHoldIsInForceForAtMostAMinute(t *testing.T) {
	now := time.Date(2027, time.January, 1, 0, 0, 0, 0, time.UTC)

	for left, want := range map[time.Duration]bool{
		-time.Second:                  false,
		0:                             false,
		time.Nanosecond:               true,
		time.Minute:                   true,
		time.Minute + time.Nanosecond: false,
		365 * 24 * time.Hour:          false,
	} {
		holds := Holds{{EndpointID: "tested", Until: now.Add(left)}, {EndpointID: "other", Until: now.Add(time.Second)}}

		inForce := holds.InForce(now)
		if got := inForce.Replaces("tested"); got != want || !inForce.Replaces("other") {
			t.Errorf("with %v left, a hold is in force: %t, want %t; all are %+v", left, got, want, inForce)
		}
	}
}

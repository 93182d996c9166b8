package manager

import (
	"strings"
	"time"

	"github.com/docker/libnetwork/internal/util/backoff"
)

const (
	// A repeated etcd log message is summarised at growing intervals. firstSummary is the initial interval, and
	// lastSummary is the maximum.
	firstSummary, lastSummary = 5 * time.Minute, 24 * time.Hour
	// forgetAfter is how long a message must be absent before its next occurrence counts as a new fault.
	forgetAfter = 10 * time.Minute
	// maxKinds is the maximum number of distinct messages that are tracked.
	maxKinds = 256
)

// repeats rate-limits etcd's log by kind of message. etcd repeats some warnings with every Raft heartbeat while a
// member is down.
type repeats map[string]*repeated

type repeated struct {
	// last is when the message last occurred, and due is the earliest time at which it is logged again.
	last, due time.Time
	omitted   int
	pause     backoff.Backoff
}

// admit reports whether to log a line of etcd's output. If so, it also returns how many similar lines were suppressed
// since the last one was logged.
func (r repeats) admit(line string) (admitted bool, omitted int) {
	kind, now := kindOf(line), time.Now()
	m := r[kind]
	if m == nil {
		if len(r) >= maxKinds {
			clear(r)
		}
		m = &repeated{pause: backoff.Backoff{First: firstSummary, Max: lastSummary}}
		r[kind] = m
	} else if now.Sub(m.last) > forgetAfter {
		m.pause.Reset()
		m.due = now
	}
	m.last = now
	if now.Before(m.due) {
		m.omitted++
		return false, 0
	}
	omitted, m.omitted, m.due = m.omitted, 0, now.Add(m.pause.Next())
	return true, omitted
}

// kindOf returns the key by which repeated log lines are grouped: the message text and the ID of the etcd member that
// it is about.
func kindOf(line string) string {
	message, fields, _ := strings.Cut(line, ` {"`)
	for _, name := range []string{`remote-peer-id": "`, `remote-member-id": "`} {
		if _, value, found := strings.Cut(fields, name); found {
			member, _, _ := strings.Cut(value, `"`)
			return message + " " + member
		}
	}
	return message
}

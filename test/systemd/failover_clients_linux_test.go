package systemd

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

// clientProbes returns the ways in which testdata/failover-client.py uses the site.
func clientProbes() []string {
	return []string{"site/new", "postgres/new", "postgres/pooled", "postgres/waiting", "redis/new", "redis/pooled", "redis/waiting"}
}

// clientEvent is a line of a client's log.
type clientEvent struct {
	at        time.Time
	probe     string
	succeeded bool
	// text is the row that was written, or the error.
	text string
}

// startClients starts a client on each host, which starts again after a boot.
func (s failoverSite) startClients(t *testing.T) {
	password := s.hosts[0].Run(t, "cat /srv/failover/secrets/app_password")

	for _, h := range s.hosts {
		h.Run(t, "mkdir /srv/client")
		copyFiles(t, "testdata/failover-client.py", h.file("/srv/client"))
		h.Run(t, fmt.Sprintf(`docker run --detach --name client --restart always --network failover_default --user root \
			--env PASSWORD=%s --volume /srv/client:/client --entrypoint python3 failover-postgres \
			/client/failover-client.py /client/log %s %s`, password, h.name, h.address))
	}
	awaitClients(t, s.hosts)
}

// readClientLog returns the events of a host's client, also while the host is off.
func (h *host) readClientLog() (events []clientEvent) {
	text, _ := os.ReadFile(filepath.Join(h.dir, "upper/srv/client/log")) // it is missing until the client has started

	for line := range strings.Lines(string(text)) {
		fields := strings.Fields(line)
		if len(fields) < 3 || !strings.HasSuffix(line, "\n") {
			continue // it is being written
		}

		seconds, _ := strconv.ParseFloat(fields[0], 64)
		events = append(events, clientEvent{
			at: time.UnixMilli(int64(seconds * 1000)), probe: fields[1], succeeded: fields[2] == "ok", text: strings.Join(fields[3:], " "),
		})
	}
	return events
}

// eventsOf returns the events of one probe since a time.
func eventsOf(all []clientEvent, probe string, since time.Time) []clientEvent {
	return slices.DeleteFunc(slices.Clone(all), func(e clientEvent) bool { return e.probe != probe || e.at.Before(since) })
}

// awaitClients waits until each probe of the hosts has succeeded several more times in a row.
func awaitClients(t *testing.T, hosts []*host) {
	t.Helper()
	const inARow = 6

	since := time.Now()
	await(t, "the recovery of all clients", func() error {
		for _, h := range hosts {
			all := h.readClientLog()
			for _, probe := range clientProbes() {
				events := eventsOf(all, probe, since)
				latest := events[max(0, len(events)-inARow):]
				if len(latest) < inARow || slices.ContainsFunc(latest, func(e clientEvent) bool { return !e.succeeded }) {
					return fmt.Errorf("%s on %s has lately logged %v", probe, h.name, latest)
				}
			}
		}
		return nil
	})
}

// observe runs an action, and waits until the clients of some hosts work. It logs each probe's longest time without a success, and
// checks the rows.
func (s failoverSite) observe(t *testing.T, hosts []*host, action func()) {
	t.Helper()

	began := time.Now()
	action()
	awaitClients(t, hosts)

	var report []string
	for _, probe := range clientProbes() {
		var longest time.Duration
		for _, h := range hosts {
			longest = max(longest, findLongestGap(eventsOf(h.readClientLog(), probe, began), began))
		}
		report = append(report, fmt.Sprintf("%s %.1f s", probe, longest.Seconds()))
	}
	t.Log("without service:", strings.Join(report, ", "))

	s.checkRows(t, hosts[0])
}

func findLongestGap(events []clientEvent, lastSuccess time.Time) (longest time.Duration) {
	for _, e := range events {
		if e.succeeded {
			longest = max(longest, e.at.Sub(lastSuccess))
			lastSuccess = e.at
		}
	}
	return longest
}

// checkRows checks that PostgreSQL has each row that it has acknowledged to any client. Redis makes no such promise, so its losses
// are only logged. The databases are asked from a host that works.
func (s failoverSite) checkRows(t *testing.T, from *host) {
	t.Helper()

	var rows, writes []string
	for _, h := range s.hosts {
		for _, e := range h.readClientLog() {
			switch {
			case !e.succeeded || e.text == "":
			case strings.HasPrefix(e.probe, "redis/"):
				writes = append(writes, e.text)
			default:
				rows = append(rows, e.text)
			}
		}
	}

	lostRows := findMissing(rows, from.Run(t,
		`docker exec client sh -c 'PGPASSWORD=$PASSWORD psql -h proxy -U notes -Atc "SELECT text FROM notes"'`))
	lostWrites := findMissing(writes, from.Run(t, "docker exec failover-redis-1 redis-cli -h proxy --raw smembers notes"))

	t.Logf("lost so far: %d of %d rows in PostgreSQL, %d of %d writes in Redis", len(lostRows), len(rows), len(lostWrites), len(writes))
	if len(lostRows) > 0 {
		t.Errorf("PostgreSQL has lost %s", lostRows)
	}
}

// findMissing returns the rows that are not among the lines of a text.
func findMissing(rows []string, text string) []string {
	stored := slices.Sorted(strings.FieldsSeq(text))

	return slices.DeleteFunc(slices.Clone(rows), func(row string) bool {
		_, found := slices.BinarySearch(stored, row)
		return found
	})
}

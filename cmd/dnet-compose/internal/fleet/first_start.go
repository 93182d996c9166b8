package fleet

import (
	"net/http"
	"sync"
	"time"
)

// firstStarts has the time, by the host's clock, just before Compose first started each container. Docker itself keeps only
// the latest start of a container that it restarts.
type firstStarts struct{ byID sync.Map }

// noteStart records the time if a request is the command's first to start a container.
func (g *gate) noteStart(r *http.Request) {
	match := hookCall.FindStringSubmatch(r.URL.Path)
	if match == nil || r.Method != http.MethodPost || match[2] != "start" || !g.FindFirstStart(match[1]).IsZero() {
		return
	}

	if now, err := g.host.Link.Agent.ReadClock(r.Context()); err == nil { // or the start stays unknown
		g.starts.byID.LoadOrStore(match[1], now)
	}
}

// FindFirstStart returns when the command has first started a container, or zero if it has not, or the host cannot tell.
func (g *gate) FindFirstStart(id string) time.Time {
	value, _ := g.starts.byID.Load(id)
	at, _ := value.(time.Time)

	return at
}

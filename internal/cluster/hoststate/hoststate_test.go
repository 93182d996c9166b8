package hoststate

import (
	"testing"
	"time"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cluster/agent"
	"github.com/docker/libnetwork/internal/cluster/liveness"
	"github.com/docker/libnetwork/internal/cluster/store"
)

func TestOf(t *testing.T) {
	const up, down, running, silent = httpapi.HostUp, httpapi.HostDown, httpapi.DaemonRunning, httpapi.DaemonSilent
	ago := func(seconds int) time.Time { return time.Now().Add(-time.Duration(seconds) * time.Second) }
	for name, c := range map[string]struct {
		tunnel             liveness.State
		seen, down, outage int // seconds ago; no outage if zero
		want               State
	}{
		"healthy":                        {tunnel: liveness.Up, seen: 1, want: State{up, running}},
		"no tunnel":                      {seen: 1, want: State{"", running}},
		"daemon stopped":                 {tunnel: liveness.Up, seen: 60, want: State{up, silent}},
		"just switched off":              {tunnel: liveness.Down, seen: 5, down: 2, want: State{down, ""}},
		"switched off":                   {tunnel: liveness.Down, seen: 60, down: 57, want: State{down, silent}},
		"tunnel blocked":                 {tunnel: liveness.Down, seen: 5, down: 20, want: State{down, running}},
		"nobody has quorum":              {tunnel: liveness.Up, seen: 55, outage: 60, want: State{up, ""}},
		"it may not have noticed yet":    {tunnel: liveness.Up, seen: 1, outage: 5, want: State{up, ""}},
		"only this host is cut off":      {tunnel: liveness.Up, seen: 1, outage: 60, want: State{up, running}},
		"it lost quorum after this host": {tunnel: liveness.Up, seen: 30, outage: 60, want: State{up, ""}},
	} {
		var outage *store.Outage
		if c.outage > 0 {
			outage = &store.Outage{Since: ago(c.outage)}
		}
		p := agent.Peer{Host: cluster.Host{Seen: ago(c.seen)}, Encrypted: c.tunnel, DownSince: ago(c.down)}
		if got := Of(p, outage); got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}

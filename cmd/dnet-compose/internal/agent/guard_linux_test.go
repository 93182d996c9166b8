package agent

import (
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/mounted"
)

// TestGuardProcess is the guard of the other tests.
func TestGuardProcess(t *testing.T) {
	if os.Args[len(os.Args)-1] == GuardFlag {
		ServeGuard(t.Context(), os.Stdin)
	}
}

// serveStopped runs a Docker whose containers, which are given by ID, have stopped. It returns its socket, and the IDs of the
// containers that it is asked to start.
func serveStopped(t *testing.T, containers map[string]replica) (socket string, started chan string) {
	socket, started = filepath.Join(t.TempDir(), "s"), make(chan string, 10)
	listener, err := net.Listen("unix", socket)
	check(t, err)

	routes := http.NewServeMux()
	routes.HandleFunc("GET /containers/json", func(w http.ResponseWriter, _ *http.Request) {
		var list []replica
		for id := range containers {
			list = append(list, replica{ID: id})
		}
		_ = json.NewEncoder(w).Encode(list)
	})
	routes.HandleFunc("GET /containers/{id}/json", func(w http.ResponseWriter, r *http.Request) {
		_ = json.NewEncoder(w).Encode(containers[r.PathValue("id")])
	})
	routes.HandleFunc("POST /containers/{id}/start", func(_ http.ResponseWriter, r *http.Request) { started <- r.PathValue("id") })

	server := &http.Server{Handler: routes}
	go server.Serve(listener) //nolint:errcheck // it ends with Close
	t.Cleanup(func() { check(t, server.Close()) })

	return socket, started
}

func TestGuard(t *testing.T) {
	began := time.Now()
	stopped := func(status string, at time.Time) (c replica) {
		c.State.Status, c.State.StartedAt = status, at
		return c
	}
	old, unstarted, crashed := stopped("exited", began), stopped("created", time.Time{}), stopped("exited", began.Add(time.Hour))

	for name, test := range map[string]struct {
		containers           map[string]replica
		isEnded, isTakenOver bool
		want                 string
	}{
		"the successor has not run":   {containers: map[string]replica{"old": old, "new": unstarted}, want: "old"},
		"the successor has run":       {containers: map[string]replica{"old": old, "new": crashed}, want: "new"},
		"the old one is gone":         {containers: map[string]replica{"new": unstarted}, want: "new"},
		"only an older one is left":   {containers: map[string]replica{"older": stopped("exited", began.Add(-time.Hour))}},
		"the step has ended":          {containers: map[string]replica{"old": old}, isEnded: true},
		"another command is changing": {containers: map[string]replica{"old": old}, isTakenOver: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			project := fmt.Sprint(name, os.Getpid())
			socket, started := serveStopped(t, test.containers)
			local := &Local{store: &mounted.Store{State: t.TempDir()}}
			local.guard.command = []string{os.Args[0], "-test.run=TestGuardProcess", "--", GuardFlag}

			c, end := connectTo(t, local, "")
			owner := c
			if test.isTakenOver {
				owner, _ = connect(t, "")
			}
			check(t, owner.Lock(t.Context(), project))
			check(t, c.Guard(t.Context(), Guarded{Socket: socket, Project: project, ID: "old", StartedAt: began}))
			if test.isEnded {
				check(t, c.EndGuard(t.Context()))
			}

			local.guard.mu.Lock()
			process := local.guard.cmd
			local.guard.mu.Unlock()

			end()
			if !test.isEnded {
				check(t, process.Wait())
			}

			var got string
			if len(started) > 0 {
				got = <-started
			}
			if got != test.want || len(started) > 0 {
				t.Errorf("the guard has started %q and %d more, want %q", got, len(started), test.want)
			}
		})
	}
}

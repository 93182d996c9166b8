package deploy

import (
	"context"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/agent"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/mounted"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/runtimes/docker/dockerapi"
)

// fakeAgent is an agent whose paths are below the root of its host.
type fakeAgent struct {
	site    *fakeSite
	host    *fakeHost
	store   *mounted.Store
	guarded []agent.Guarded
}

func (s *fakeSite) newAgent(h *fakeHost) *fakeAgent {
	return &fakeAgent{site: s, host: h, store: &mounted.Store{State: s.stateOf(h), Host: h.name}}
}

func (a *fakeAgent) close() {
	a.site.mu.Lock()
	defer a.site.mu.Unlock()
	if a.host.lockedBy == a {
		a.host.lockedBy = nil
	}
	a.store.Close()
	if len(a.guarded) > 0 {
		a.site.armed = append(a.site.armed, a)
	}
}

func (a *fakeAgent) paths(paths []string) (out []string) {
	for _, path := range paths {
		out = append(out, a.host.root+path)
	}
	return out
}

func (a *fakeAgent) Lock(ctx context.Context, projectName string) error {
	return a.site.step(ctx, false, func() error {
		if a.host.lockedBy != nil && a.host.lockedBy != a {
			return cnm.Conflict
		}
		a.host.lockedBy = a
		if projectName == "" {
			a.host.lockedBy = nil
		}
		return nil
	})
}

func (a *fakeAgent) Survey(_ context.Context, paths []string) (agent.Facts, error) {
	out := agent.Facts{Paths: map[string]string{}, BridgeDefaults: map[string]string{}, PortSettings: dockerapi.PortSettings{Known: true}}
	for _, path := range paths {
		switch info, err := os.Stat(a.host.root + path); {
		case strings.HasPrefix(path, "/run/"), err == nil && !info.IsDir():
			out.Paths[path] = "file"
		case err == nil:
			out.Paths[path] = "directory"
		default:
			out.Paths[path] = "missing"
		}
	}
	return out, nil
}

func (a *fakeAgent) CountConnections(ctx context.Context, q agent.ConnectionQuery) (count int, _ error) {
	err := a.site.step(ctx, false, func() error {
		for _, c := range a.host.containers {
			if state, _ := c.state(); state.Pid == q.PID && time.Since(c.marked) < a.site.clients.requestTime {
				count++
			}
		}
		return nil
	})

	return count, err
}

func (a *fakeAgent) ListListeningPorts(ctx context.Context, pid int) (ports []agent.Port, _ error) {
	err := a.site.step(ctx, false, func() error {
		for _, c := range a.host.containers {
			switch state, _ := c.state(); {
			case state.Pid != pid || !c.listens():
			case c.image == listensElsewhere:
				ports = []agent.Port{{Protocol: "tcp", Number: 9090}}
			default:
				ports = []agent.Port{{Protocol: "tcp", Number: 80}}
			}
		}
		return nil
	})

	return ports, err
}

func (a *fakeAgent) IgnoresSignal(ctx context.Context, q agent.SignalQuery) (isIgnored bool, _ error) {
	err := a.site.step(ctx, false, func() error {
		isIgnored = slices.ContainsFunc(a.host.containers, func(c *fakeContainer) bool { return c.pid() == q.PID && c.image == ignoresSignals })
		return nil
	})

	return isIgnored, err
}

func (a *fakeAgent) Scan(_ context.Context, q mounted.Query) (mounted.Report, error) {
	q = q.MapPaths(func(path string) string { return a.host.root + path })

	known := map[string]mounted.Checksums{}
	for root, checksums := range q.Known {
		known[a.host.root+root] = checksums
	}
	q.Known = known

	report, err := a.store.Scan(q)
	a.countFileBytes(q, report)
	report.Trees = withoutPrefix(report.Trees, a.host.root)
	for i, path := range report.Lacking {
		report.Lacking[i] = strings.TrimPrefix(path, a.host.root)
	}
	return report, err
}

func withoutPrefix[V any](m map[string]V, prefix string) map[string]V {
	out := map[string]V{}
	for key, value := range m {
		out[strings.TrimPrefix(key, prefix)] = value
	}
	return out
}

func (*fakeAgent) Send(_ context.Context, batch mounted.Batch, to io.Writer) error {
	return batch.Send(to)
}

func (a *fakeAgent) Stage(ctx context.Context, batch mounted.Batch, contents io.Reader) error {
	return a.site.step(ctx, true, func() error {
		if !batch.Began.IsZero() { // otherwise it only records the local files
			a.site.note("%s stages files", a.host.name)
			a.site.stagedAt = append(a.site.stagedAt, time.Now())
		}
		a.countFileBytes(batch)
		return a.store.Stage(batch, contents)
	})
}

func (a *fakeAgent) Install(ctx context.Context, m agent.Mounts) (replaced map[string]time.Time, _ error) {
	err := a.site.step(ctx, true, func() (err error) {
		replaced, err = a.store.Install(ctx, a.host.root+m.Directory, a.paths(m.Roots))
		return err
	})
	return withoutPrefix(replaced, a.host.root), err
}

func (a *fakeAgent) ReleaseHeld(ctx context.Context, r mounted.Release) (kept []string, _ error) {
	r.Directory = a.host.root + r.Directory
	err := a.site.step(ctx, true, func() (err error) {
		kept, err = a.store.ReleaseHeld(r)
		return err
	})
	return kept, err
}

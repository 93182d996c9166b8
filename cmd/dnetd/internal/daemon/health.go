package daemon

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/dns/resolver"
	"github.com/docker/libnetwork/internal/engine"
)

// Thresholds of the DNS health check. The check reports a problem if all queries to upstream DNS servers have failed
// during a period of time, the observation window.
const (
	// fewQuestions is the minimum number of upstream DNS queries that must fail in one observation window before the
	// health check reports a problem.
	fewQuestions = 5
	// judgedTime is the minimum length of an observation window, the period over which the DNS health check counts
	// failed upstream queries.
	judgedTime = time.Minute
)

// health checks the resources that the daemon depends on.
type health struct {
	engine *engine.Engine

	mu sync.Mutex // guards what follows
	// before holds the DNS forwarder's counters at the start of the current observation window.
	before resolver.ForwarderStatistics
	// since is when the DNS health check began its current period of counting failed upstream queries.
	since time.Time
}

func newHealth(e *engine.Engine) *health { return &health{engine: e, since: time.Now()} }

// check returns the daemon's current problems.
func (h *health) check(context.Context) httpapi.Health {
	var problems []string
	config := h.engine.Config
	folders := []string{config.ExecRoot}
	if config.Store == nil {
		folders = append(folders, filepath.Dir(config.StorePath))
	}
	for _, folder := range folders {
		if err := writable(folder); err != nil {
			problems = append(problems, fmt.Sprintf("directory %q is not writable: %v", folder, err))
		}
	}
	statistics := h.engine.Statistics()
	if statistics.Firewall == "" {
		problems = append(problems, "the firewall backend does not answer")
	}
	if statistics.RepairError != "" {
		problems = append(problems, "the firewall was changed by another program and cannot be repaired: "+statistics.RepairError)
	}
	if problem := h.judge(statistics.Forwarder, time.Now()); problem != "" {
		problems = append(problems, problem)
	}
	return httpapi.Health{Healthy: len(problems) == 0, Problems: problems}
}

// judge returns a description of the problem if all upstream DNS queries in the current observation window have failed,
// and otherwise "". It starts a new window once the current one is judgedTime old.
func (h *health) judge(now resolver.ForwarderStatistics, at time.Time) (problem string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	asked, failed := now.Asked-h.before.Asked, now.Failed-h.before.Failed
	if asked >= fewQuestions && failed >= asked {
		problem = fmt.Sprintf("no upstream DNS server answers: the last %d queries failed, since %s; check this host's resolv.conf",
			asked, h.since.Format(time.RFC3339))
	}
	if at.Sub(h.since) >= judgedTime {
		h.before, h.since = now, at
	}
	return problem
}

// writable checks that a file can be written and synced in the directory.
func writable(folder string) error {
	file, err := os.CreateTemp(folder, ".health")
	if err != nil {
		return err
	}
	defer os.Remove(file.Name()) //nolint:errcheck // it was made just now
	_, err = file.Write([]byte("health"))
	if err == nil {
		err = file.Sync()
	}
	closeErr := file.Close()
	if err == nil {
		err = closeErr
	}
	return err
}

package daemon

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/docker/libnetwork/engine"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/dns/resolver"
)

// What name servers outside do is judged by at least as many questions, of the last minutes.
const (
	fewQuestions = 5
	judgedTime   = time.Minute
)

// health tries what the daemon cannot do without.
type health struct {
	engine *engine.Engine

	mu sync.Mutex // guards what follows
	// before and since are what the forwarder had counted, and when.
	before resolver.ForwarderStatistics
	since  time.Time
}

func newHealth(e *engine.Engine) *health { return &health{engine: e, since: time.Now()} }

// check tells what is wrong at the moment.
func (h *health) check(context.Context) httpapi.Health {
	var problems []string
	config := h.engine.Inside().Config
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

// judge compares what has been asked outside with what was some time ago.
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

// writable writes a file, as a record is: until it is on the disk.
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
	if closeErr := file.Close(); err == nil {
		err = closeErr
	}
	return err
}

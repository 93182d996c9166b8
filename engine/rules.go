package engine

import (
	"context"
	"errors"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
)

// insideRules are rules that a feature keeps in containers' namespaces, where a container may delete them.
type insideRules interface {
	LacksRules(context.Context, *cnm.Sandbox) (bool, error)
	RestoreRules(context.Context, *cnm.Sandbox) error
}

const (
	kindRules = "rules inside a container"
	// rulesPause is the least time between two checks of all containers, which take at most 1/rulesShare of the time. It is also
	// how long a repair waits for one container, which can stall its own nftables.
	rulesPause = 5 * time.Second
	rulesShare = 200
)

// lackingRules returns the features whose rules a sandbox lacks, by what these do.
func (e *Engine) lackingRules(ctx context.Context, sb *cnm.Sandbox) map[string]insideRules {
	out := make(map[string]insideRules)
	for what, f := range map[string]insideRules{"the redirect to the DNS server": e.naming, "the rules for VIPs": e.service, "the gateway for its client": e.access} {
		if lacks, _ := f.LacksRules(ctx, sb); lacks { // an error says that the namespace has just gone
			out[what] = f
		}
	}
	return out
}

func (e *Engine) restoreRules(ctx context.Context, sandboxID string) error {
	sb := e.View().Sandbox(sandboxID)
	if sb == nil {
		return nil
	}
	var errs []error
	for what, f := range e.lackingRules(ctx, sb) {
		e.log.Warn("a container deleted the rules managed by dnet in its namespace; restored", "container", sb.ContainerID, "rules", what)
		errs = append(errs, f.RestoreRules(ctx, sb))
	}
	return errors.Join(errs...)
}

// repairRules notes the rules that containers have deleted, and restores them.
func (e *Engine) repairRules(ctx context.Context, r *core.Repair) {
	for _, sb := range e.View().Sandboxes() {
		if sb.NamespacePath() == "" || r.Sandbox != "" && r.Sandbox != sb.ID || ctx.Err() != nil {
			continue
		}
		for what := range e.lackingRules(ctx, sb) {
			if r.Note(core.OfSandbox(sb).Subject, "add "+what) {
				limited, cancel := context.WithTimeout(ctx, rulesPause)
				e.core.Queue.Wait(limited, kindRules, sb.ID)
				cancel()
			}
		}
	}
}

// watchRules restores such rules until ctx is done. Notifications would take a socket in each namespace, so it polls.
func (e *Engine) watchRules(ctx context.Context) {
	for pause := rulesPause; ; {
		select {
		case <-ctx.Done():
			return
		case <-time.After(pause):
		}
		start := time.Now()
		for _, sb := range e.View().Sandboxes() {
			if sb.NamespacePath() != "" && ctx.Err() == nil && len(e.lackingRules(ctx, sb)) > 0 {
				e.core.Queue.Add(kindRules, sb.ID)
			}
		}
		pause = min(max(rulesPause, rulesShare*time.Since(start)), lastPause)
	}
}

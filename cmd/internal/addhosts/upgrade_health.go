package addhosts

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/backoff"
)

// await repeats a check until it passes or o.Patience has passed, and returns its last result.
func (o Options) await(ctx context.Context, check func() error) error {
	deadline := time.Now().Add(o.Patience)
	pause := backoff.Backoff{First: 100 * time.Millisecond, Max: 2 * time.Second}
	for {
		err := check()
		if err == nil || time.Now().After(deadline) || pause.Wait(ctx) != nil {
			return err
		}
	}
}

// surveyAgain returns the present state of a host, and leaves h as the plan has seen it.
func (h *host) surveyAgain(ctx context.Context, shell Shell) *host {
	now := &host{name: h.name, target: h.target}
	now.readFacts(ctx, shell, netip.Addr{})

	return now
}

// checkOtherMembers returns an error unless h sees all other etcd members running.
func (o Options) checkOtherMembers(ctx context.Context, h *host) error {
	now := h.surveyAgain(ctx, o.Shell)
	if now.err != nil {
		return now.err
	}

	for _, entry := range now.cluster {
		if entry.Store && !entry.Self && entry.Etcd != httpapi.EtcdRunning {
			return fmt.Errorf("the etcd member of %s is not available", entry.Name)
		}
	}
	return nil
}

// checkHealth returns the first reason why an upgraded host is not healthy. expectedUp has the IDs of the hosts that
// it must reach.
func (o Options) checkHealth(ctx context.Context, h *host, expectedUp []string) error {
	now := h.surveyAgain(ctx, o.Shell)
	switch f := now.facts; {
	case now.err != nil:
		return now.err
	case !f.daemonRuns():
		return errors.New("its daemon does not answer; see there: journalctl -u dnet")
	case f.daemonVersion != f.version:
		return fmt.Errorf("its daemon runs %s, and its program is %s; see there: dnet doctor", f.daemonVersion, f.version)
	case h.inCluster() && !now.inCluster():
		return errors.New("it is no longer in its cluster; see there: dnet doctor")
	case !now.hasQuorum():
		return errors.New("it has no quorum; see there: dnet doctor")
	}

	for _, entry := range now.cluster {
		if entry.Store && entry.Etcd != httpapi.EtcdRunning {
			return fmt.Errorf("the etcd member of %s is not available", entry.Name)
		}
		if entry.Status != httpapi.HostUp && slices.Contains(expectedUp, entry.ID) {
			return fmt.Errorf("its tunnel to %s does not answer; see there: dnet doctor", entry.Name)
		}
	}

	return o.checkDoctor(ctx, h)
}

// checkDoctor returns the first error that "dnet doctor" finds on a host. Without one, it names the containers that
// depend on the labels of their images.
func (o Options) checkDoctor(ctx context.Context, h *host) error {
	// The exit code is also 1 if a finding is an error, so only the output tells whether the command has worked.
	text, complaints, err := runScript(ctx, o.Shell, h.target, "dnet doctor --format json || true", nil)
	if err != nil {
		return err
	}

	var findings []httpapi.Finding
	if err := json.Unmarshal([]byte(text), &findings); err != nil {
		return fmt.Errorf("dnet doctor has failed: %s", cmp.Or(lastLines(complaints), err.Error()))
	}

	for _, finding := range findings {
		if finding.Level == httpapi.LevelError {
			return fmt.Errorf("%s; see there: dnet doctor", finding.Message)
		}
	}

	for _, finding := range findings {
		if strings.HasSuffix(finding.Message, cnm.ImageRightsWillEnd) {
			o.Notef("%s: %s; %s\n", h.name, finding.Message, finding.Fix)
		}
	}
	return nil
}

package manager

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cluster/store"
	"github.com/docker/libnetwork/internal/util/backoff"
)

// This file finds out whether another host can take over the cluster when the only etcd member leaves.

const (
	// saveTime is how long a host may take to update its standby backup on request.
	saveTime = 4 * time.Second
	// replyTime is how much longer its answer may take to arrive.
	replyTime = 2 * time.Second
	// catchUpTime is how long a host that has just started may take to follow the cluster with its standby backup.
	catchUpTime = 2 * time.Second
)

// standbyRequest asks a host to update its standby backup.
type standbyRequest struct {
	Standby struct{} `json:"standby"`
}

// standbyReply answers a standbyRequest. Standby is nil in the answer of a daemon that is still starting.
type standbyReply struct {
	Standby *outcome `json:"standby,omitempty"`
}

type outcome struct {
	Done bool `json:"done"`
}

// readiness says whether a host can take over the cluster. Greater values are better.
type readiness int

const (
	// silent means that the host's daemon does not answer.
	silent readiness = iota
	// behind means that the host cannot bring its standby backup up to date.
	behind
	// unconfirmed means that nothing speaks against the host, but that its backup cannot be checked.
	unconfirmed
	// current means that the host has just saved the cluster's data.
	current
)

// heir is a host that keeps a standby backup of this host's etcd data.
type heir struct {
	cluster.Host
	readiness readiness
}

// String names the host for a message.
func (h *heir) String() string { return fmt.Sprintf("host %q (%s)", h.Name, h.Address) }

// findHeir has the other administrator hosts update their standby backups, and returns the one that is best prepared to take over
// the cluster. It returns nil if no host keeps such a backup.
func (m *Manager) findHeir(ctx context.Context) *heir {
	table, err := m.table()
	if err != nil {
		return nil
	}
	hosts := slices.DeleteFunc(table.Others(), func(h cluster.Host) bool { return !h.Address.IsValid() || table.Restricted(h.ID) })
	if len(hosts) == 0 {
		return nil
	}

	best := askForStandby(ctx, table, hosts)

	// A daemon that is starting does not know the request yet, and ignores one from before it began to watch.
	mayBeStarting := best.readiness == unconfirmed || (best.readiness == silent && !table.Down(best.ID))
	if mayBeStarting && !table.Failing() && backoff.Sleep(ctx, catchUpTime) == nil {
		best = askForStandby(ctx, table, hosts)
	}

	return best
}

// askForStandby sends one standbyRequest to the hosts, and returns the host with the best answer.
func askForStandby(ctx context.Context, table *store.Table, hosts []cluster.Host) (best *heir) {
	var ids []string
	for _, h := range hosts {
		ids = append(ids, h.ID)
	}

	ctx, cancel := context.WithTimeout(ctx, saveTime+replyTime)
	defer cancel()
	answers, err := table.Requests.AskAll(ctx, ids, standbyRequest{})

	for _, h := range hosts {
		candidate := &heir{Host: h, readiness: readinessOf(answers[h.ID])}
		if err != nil && !table.Down(h.ID) { // this host's own etcd member fails, and it carries the requests
			candidate.readiness = unconfirmed
		}
		if best == nil || candidate.readiness > best.readiness {
			best = candidate
		}
	}
	return best
}

// readinessOf interprets a host's answer, which is nil if it has given none.
func readinessOf(answer json.RawMessage) readiness {
	var reply standbyReply
	switch {
	case json.Unmarshal(answer, &reply) != nil:
		return silent
	case reply.Standby != nil && reply.Standby.Done:
		return current
	case reply.Standby != nil:
		return behind
	}
	return unconfirmed
}

// answerStandbyRequests makes this host answer the requests of findHeir. Only an administrator host can have the backup written.
func (k *standbyKeeper) answerStandbyRequests(table *store.Table) {
	store.Handle(table.Requests, "standby", func(ctx context.Context, from string, _ struct{}) standbyReply {
		return standbyReply{Standby: &outcome{Done: !table.Restricted(from) && k.saveNow(ctx) == nil}}
	})
}

var errNotFollowing = errors.New("this host does not keep a standby backup up to date")

// saveNow has follow update the standby backup, and waits for the result.
func (k *standbyKeeper) saveNow(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, saveTime)
	defer cancel()

	result := make(chan error, 1)
	select {
	case k.demands <- result:
	case <-ctx.Done():
		return errNotFollowing
	}

	select {
	case err := <-result:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

package fleet

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/docker/libnetwork/client"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/agent"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/backoff"
)

// This file makes new connections wait while a command replaces a container; see [cnm.Hold]. A hold lasts until the command ends,
// so it also covers a rollback. It has no effect while a successor is ready.

const (
	// HoldTime is how long a hold lasts if the command is killed. renewalTime is the time between two renewals.
	HoldTime    = 15 * time.Second
	renewalTime = 5 * time.Second
)

// holder keeps a command's holds. The hosts' gates use it concurrently.
type holder struct {
	project string

	mu sync.Mutex // guards the fields below
	// successions is keyed by service. It is nil unless the command starts what it stops.
	successions map[string]survey.Succession
	daemon      *client.Client
	// holds is keyed by overlay. changed is the set of the overlays whose list has yet to be written to the cluster.
	holds   map[string][]httpapi.Hold
	changed map[string]bool
	// stopRenewals is nil while no goroutine renews the holds.
	stopRenewals func()

	writing sync.Mutex // held during a request, so that the newest list is written last
}

// ExpectSuccessors makes new connections wait whenever a gate stops a container of one of the services, until EndHolds.
func (f *Fleet) ExpectSuccessors(successions map[string]survey.Succession) {
	k := &f.withdrawer.holder
	k.mu.Lock()
	defer k.mu.Unlock()

	k.project, k.successions, k.daemon = f.projectName, successions, f.Daemon
}

// EndHolds ends all holds, so connections that still wait are refused. It ignores failures, because the holds expire anyway.
func (f *Fleet) EndHolds() {
	k := &f.withdrawer.holder
	k.mu.Lock()
	stopRenewals := k.stopRenewals
	k.successions, k.stopRenewals = nil, nil
	k.mu.Unlock()
	if stopRenewals == nil {
		return
	}

	stopRenewals()
	k.remove(context.Background(), func(httpapi.Hold) bool { return true })
}

// findSuccession returns what takes a container's place, and whether its clients must wait for that. isReplaced is true if other
// backends take over the connections to its VIP. Even then, connections to the ports that only this container publishes must be held.
func (k *holder) findSuccession(h *Host, id string, container Details, isReplaced bool) (survey.Succession, bool) {
	k.mu.Lock()
	defer k.mu.Unlock()

	labels := container.Config.Labels
	s, isExpected := k.successions[survey.Container{Labels: labels}.Service(k.project)]
	if isReplaced {
		hasOwnPorts := len(s.Published) > 0 && (s.HasOwnPorts || labels[project.LabelPublish] == "")
		isExpected = isExpected && hasOwnPorts && slices.Contains(s.Hosts, h.ID)
	}

	return s, isExpected && !slices.Contains(s.Surplus, id)
}

// begin holds the new connections to a container that is about to stop, and returns the TCP ports that it holds. A container
// that listens nowhere needs no hold.
func (k *holder) begin(ctx context.Context, h *Host, id string, container Details, s survey.Succession) (ports []uint16, _ error) {
	listening, _ := h.ListListeningPorts(ctx, container) // without the ports, there is nothing to hold
	for _, port := range listening {
		if port.Protocol == "tcp" && len(ports) < cnm.MaxHeldPorts {
			ports = append(ports, port.Number)
		}
	}
	if len(ports) == 0 {
		return nil, nil
	}

	isHeld := false
	for _, n := range s.Networks {
		endpoint := container.NetworkSettings.Networks[n.Name].EndpointID
		if s.SharesNamespace { // the namespace stays, so there is no endpoint to close
			endpoint = id
		}
		if endpoint == "" {
			continue
		}

		hold := httpapi.Hold{Container: strings.TrimPrefix(container.Name, "/"), Endpoint: endpoint, Holder: n.Holder, Ports: ports}
		if !isHeld {
			hold.Published, hold.Hosts = s.Published, s.Publishers
		}
		k.add(n.Overlay, hold)
		isHeld = true
	}
	if !isHeld {
		return nil, nil
	}

	return ports, k.write(ctx)
}

// add adds a hold to the list of an overlay, and starts the renewals unless they run.
func (k *holder) add(overlay string, hold httpapi.Hold) {
	k.mu.Lock()
	defer k.mu.Unlock()

	if k.stopRenewals == nil {
		ctx, cancel := context.WithCancel(context.Background())
		var renewals sync.WaitGroup
		renewals.Go(func() { k.renew(ctx) })

		k.holds, k.changed = map[string][]httpapi.Hold{}, map[string]bool{}
		k.stopRenewals = func() {
			cancel()
			renewals.Wait()
		}
	}

	others := lists.Filter(k.holds[overlay], func(other httpapi.Hold) bool { return other.Endpoint != hold.Endpoint })
	k.holds[overlay], k.changed[overlay] = append(others, hold), true
}

// remove ends the selected holds, even if ctx is cancelled.
func (k *holder) remove(ctx context.Context, selects func(httpapi.Hold) bool) {
	k.mu.Lock()
	for overlay, holds := range k.holds {
		k.holds[overlay] = slices.DeleteFunc(slices.Clone(holds), selects)
		k.changed[overlay] = k.changed[overlay] || len(k.holds[overlay]) < len(holds)
	}
	k.mu.Unlock()

	_ = k.write(context.WithoutCancel(ctx)) // they expire anyway
}

// renew renews the holds until ctx is done.
func (k *holder) renew(ctx context.Context) {
	for backoff.Sleep(ctx, renewalTime) == nil {
		k.mu.Lock()
		for overlay, holds := range k.holds {
			k.changed[overlay] = k.changed[overlay] || len(holds) > 0
		}
		k.mu.Unlock()

		_ = k.write(context.WithoutCancel(ctx)) // the next renewal tries again; a cancelled one could arrive after the end
	}
}

// write sends the changed lists to the cluster. Containers that stop at the same time usually share one request.
func (k *holder) write(ctx context.Context) (err error) {
	k.writing.Lock()
	defer k.writing.Unlock()

	k.mu.Lock()
	holds, changed, daemon, name := maps.Clone(k.holds), maps.Clone(k.changed), k.daemon, k.project
	clear(k.changed)
	k.mu.Unlock()

	ctx, cancel := context.WithTimeout(ctx, ConfirmTime)
	defer cancel()

	for _, overlay := range lists.SortedKeys(changed) {
		if !changed[overlay] {
			continue
		}

		update := httpapi.HoldsUpdate{Project: name, Holds: holds[overlay], Seconds: HoldTime.Seconds()}
		err = errors.Join(err, daemon.SetHolds(ctx, overlay, update))
	}

	return err
}

// hold makes new connections wait for a container's successor, if one is expected, and drains the open connections. It returns a
// function that ends the hold. A failure is only a warning, since it must be possible to replace containers on a damaged cluster.
func (w *withdrawer) hold(ctx context.Context, h *Host, id string, container Details, isReplaced bool) (undo func()) {
	s, mustWait := w.holder.findSuccession(h, id, container, isReplaced)
	if !mustWait {
		return func() {}
	}

	ports, err := w.holder.begin(ctx, h, id, container, s)
	if err != nil && ctx.Err() == nil {
		w.WarnOnce("%s: new connections cannot wait while a container is replaced, so some requests may fail: %v", h.Name, err)
	}
	if err == nil && len(ports) > 0 && !s.SharesNamespace {
		drainHeld(ctx, h, container, ports)
	}

	return func() {
		w.holder.remove(ctx, func(hold httpapi.Hold) bool {
			isOwn := func(endpoint survey.Addresses) bool { return endpoint.EndpointID == hold.Endpoint }
			return hold.Endpoint == id || slices.ContainsFunc(slices.Collect(maps.Values(container.NetworkSettings.Networks)), isOwn)
		})
	}
}

// drainHeld waits until the open connections to a container's ports have closed, for at most MaxDrainTime. The hold keeps new ones away.
func drainHeld(ctx context.Context, h *Host, container Details, ports []uint16) {
	ctx, cancel := context.WithTimeout(ctx, MaxDrainTime) // the gate looks at the caller's context itself
	defer cancel()

	for backoff.Sleep(ctx, CountInterval) == nil { // the first pause lets the last handshakes finish
		query := agent.ConnectionQuery{PID: container.State.Pid, Ports: ports}
		if count, err := h.Link.Agent.CountConnections(ctx, query); count == 0 && err == nil {
			return
		}
	}
}

package service

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"strconv"
	"strings"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
)

const (
	// checkEach is how late others learn that a member is ill, and the longest that a check may take.
	checkEach = time.Second
	// readyPause is the time between two checks of a member that is ready. What else it takes until others know fits into the rest.
	readyPause = 7 * checkEach / 10
	// firstCheck is the time between the first two checks of a member: programs start. Each one after a failure is longer by
	// half, up to checkEach.
	firstCheck = 100 * time.Millisecond
)

var errClusterExec = errors.New("exec health checks are not allowed on cluster networks; use tcp:PORT or http:PORT/PATH")

// member is an endpoint as a member of one service: each may have a check of its own.
type member struct{ endpointID, service string }

// health is what is known of a member that is checked.
type health struct {
	ready, checking bool
	pause           time.Duration // before the next check
	next            time.Time
	cause           string // why it is not ready, which is logged once
}

// Withheld returns why an endpoint is not to be found by one of its names now, as that is the name of a service and the endpoint gets
// no new connections from it; empty if it is to be found.
func (f *Feature) Withheld(ep *cnm.Endpoint, name string) string {
	f.mu.Lock()
	defer f.mu.Unlock()
	check, is := f.served[key{ep.NetworkID, name}]
	if ep.Disabled && (is || ep.Service == name || ep.Task.Serves(name)) {
		return stateOf(ep)
	}
	if sb := f.Core.View().Sandbox(ep.SandboxID); sb != nil && sb.Runtime.Health != "" && (is || ep.Service == name) {
		return "its runtime reports it as " + sb.Runtime.Health
	}
	if h := f.members[member{ep.ID, name}]; check != "" && h != nil && !h.ready {
		return cmp.Or(h.cause, "it is not checked yet")
	}
	return ""
}

// checkMembers checks this host's members of services that have a check, until ctx is done.
func (f *Feature) checkMembers(ctx context.Context) {
	ticker := time.NewTicker(firstCheck)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case now := <-ticker.C:
			f.checkDue(ctx, now)
		}
	}
}

// checkDue begins the checks that are due.
func (f *Feature) checkDue(ctx context.Context, now time.Time) {
	f.mu.Lock()
	defer f.mu.Unlock()
	v := f.Core.View()
	for m, h := range f.members {
		if h.checking || now.Before(h.next) {
			continue
		}
		ep := v.Endpoint(m.endpointID)
		if ep == nil {
			continue // it is just leaving
		}
		sb, check := v.Sandbox(ep.SandboxID), f.served[key{ep.NetworkID, m.service}]
		if sb != nil && sb.NamespacePath() != "" && check != "" {
			h.checking = true
			n := v.Network(ep.NetworkID)
			f.group.Go(func() { f.checkOne(ctx, n, ep, sb, m, check) })
		}
	}
}

// checkOne checks a member, and has all know if it is ready and was not, or the other way round.
func (f *Feature) checkOne(ctx context.Context, n *cnm.Network, ep *cnm.Endpoint, sb *cnm.Sandbox, m member, check string) {
	limited, cancel := context.WithTimeout(ctx, checkEach)
	err := f.ask(limited, n, sb.NamespacePath(), core.Addresses(ep), check)
	cancel()
	f.mu.Lock()
	h := f.members[m]
	if h == nil {
		f.mu.Unlock()
		return
	}
	changed, cause := h.ready != (err == nil), ""
	if h.pause = min(max(h.pause*3/2, firstCheck), checkEach); err != nil {
		cause = err.Error()
	} else {
		h.pause = readyPause
	}
	news := cause != h.cause
	h.ready, h.checking, h.cause, h.next = err == nil, false, cause, time.Now().Add(h.pause)
	f.mu.Unlock()
	switch {
	case ctx.Err() != nil:
		return
	case changed:
		f.Log.Info("a service backend has changed", "service", m.service, "endpoint", ep.Name, "ready", err == nil, "check", check, "error", cause)
		f.learnHealth(ep.NetworkID)
		f.note(ep)
	case news:
		f.Log.Debug("a service backend is not ready", "endpoint", ep.Name, "check", check, "error", cause)
	}
}

// ask does what the check says, in the container's namespace: see cnm.ParseHealthCheck. By HTTP it wants an answer with a status of 200
// to 399.
func (f *Feature) ask(ctx context.Context, n *cnm.Network, namespace string, addresses []netip.Addr, text string) error {
	check, err := cnm.ParseHealthCheck(text)
	if err != nil {
		return err
	}
	if check.Protocol == "exec" {
		if n == nil || n.Scope == cnm.Global { // any host of the cluster may have written the check
			return errClusterExec
		}
		return f.Container.Run(ctx, namespace, check.Command)
	}
	if len(addresses) == 0 {
		return errors.New("the backend has no address")
	}
	conn, err := f.Container.Dial(ctx, namespace, "tcp", netip.AddrPortFrom(addresses[0], check.Port).String())
	if err != nil || check.Protocol == "tcp" {
		if err == nil {
			err = conn.Close()
		}
		return err
	}
	defer conn.Close() //nolint:errcheck // it was only read
	deadline, _ := ctx.Deadline()
	if err := conn.SetDeadline(deadline); err != nil {
		return err
	}
	if _, err := fmt.Fprintf(conn, "GET %s HTTP/1.0\r\nHost: %s\r\nConnection: close\r\n\r\n", check.Path, addresses[0]); err != nil {
		return err
	}
	const longest = 128 // of a status line that is any good
	line, err := bufio.NewReaderSize(conn, longest).ReadSlice('\n')
	if err != nil && !errors.Is(err, bufio.ErrBufferFull) && len(line) == 0 {
		return err
	}
	fields := strings.Fields(string(line))
	if err != nil || len(fields) < 2 || !strings.HasPrefix(fields[0], "HTTP/1.") {
		return fmt.Errorf("its answer is not HTTP: %q", line)
	}
	if status, err := strconv.Atoi(fields[1]); err != nil || status < 200 || status > 399 {
		return fmt.Errorf("it answers with status %s", fields[1])
	}
	return nil
}

// forget forgets what is known of an endpoint that leaves its sandbox.
func (f *Feature) forget(ep *cnm.Endpoint) {
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.ended, ep.ID)
	for _, name := range ep.MemberOf() {
		delete(f.members, member{ep.ID, name})
	}
}

// awaitReady notes that an endpoint which joins a sandbox is a member that has to pass checks first. One that was there
// before this process stays ready until it fails.
func (f *Feature) awaitReady(ep *cnm.Endpoint, ready bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, name := range ep.MemberOf() {
		if m := (member{ep.ID, name}); f.served[key{ep.NetworkID, name}] != "" && f.members[m] == nil {
			f.members[m] = &health{ready: ready}
		}
	}
}

package why

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"
	"syscall"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/kernel/survey"
	"github.com/docker/libnetwork/internal/netstate"
)

// This file tests a traced path with real TCP connections, which find the faults that no rule shows, such as a server
// that hangs.

// connectionTest opens test connections for one client, and adds their results to the trace.
type connectionTest struct {
	state
	from client
}

const (
	// maxTargets is how many addresses or backends get a test connection.
	maxTargets = 32
	// maxServicePortTests is how many test connections go to a service's published port. Each reaches one backend.
	maxServicePortTests = 8
	// maxFailuresShown is how many failed test connections get a step of their own.
	maxFailuresShown = 5
)

// client is the network namespace and address from which test connections are made, on behalf of the source that the
// user gave.
type client struct {
	namespace string
	// address is the source address that the user has given, or zero.
	address netip.Addr
	// where names the source in the trace's steps. It is empty if this host cannot open connections on the source's
	// behalf.
	where string
}

// attempt is one test connection and its result.
type attempt struct {
	to  netip.AddrPort
	err error
}

// chooseTargets returns where to connect after a trace that began at the given address and port. A connection goes only
// where the rules allow one, and only to the cluster's containers, VIPs and published ports: never to a process of the
// host, or to an outside address.
func (ct connectionTest) chooseTargets(dialed netip.AddrPort) (targets []netip.AddrPort) {
	endsInCluster := ct.trace.receiver != nil || ct.trace.remote != nil || ct.packet.isForServicePort()
	if ct.packet.protocol != netstate.TCP || !endsInCluster || !ct.trace.outcome.passes() {
		return nil
	}
	if ct.packet.isForServicePort() {
		// The load balancer picks the backend, so connect about twice per backend to reach most of them.
		backends := diag.ReadyBackends(ct.packet.servicePacket.service)
		count := max(1, min(2*backends-1, maxServicePortTests))
		return slices.Repeat([]netip.AddrPort{dialed}, count)
	}

	tracedAddress := cmp.Or(ct.trace.firstBackend, dialed.Addr()) // firstBackend is set only for a VIP
	targets = append(targets, netip.AddrPortFrom(tracedAddress, dialed.Port()))
	for _, address := range ct.trace.otherAddresses {
		if _, isContainer := ct.containerAt(address); isContainer && len(targets) < maxTargets {
			targets = append(targets, netip.AddrPortFrom(address, dialed.Port()))
		}
	}
	return targets
}

// connectAll makes the test connections for the address and port that the client dials. For a VIP, it connects to the
// backends first, and if they all accept, to the VIP itself. If the VIP then fails, only that attempt is returned,
// because real clients all use the VIP, and a step records that the backends have accepted.
func (ct connectionTest) connectAll(ctx context.Context, dialed netip.AddrPort) []attempt {
	if ct.from.where == "" { // this host cannot connect on the source's behalf
		return nil
	}

	attempts := ct.connectEach(ctx, ct.chooseTargets(dialed)...)
	isVIP := ct.trace.firstBackend.IsValid()
	allSucceeded := len(attempts) > 0 && len(failedAttempts(attempts)) == 0
	if !isVIP || !allSucceeded {
		return attempts
	}

	toVIP := ct.connectEach(ctx, dialed)
	if len(failedAttempts(toVIP)) == 0 {
		return append(attempts, toVIP...)
	}

	ct.trace.pass(ct.from.where, "test connections to the backends' own addresses succeed")
	return toVIP
}

// connectEach connects to all targets concurrently, and closes each connection without sending data.
func (ct connectionTest) connectEach(ctx context.Context, targets ...netip.AddrPort) []attempt {
	ctx, cancel := context.WithTimeout(ctx, diag.ConnectTime)
	defer cancel()
	out := make([]attempt, len(targets))
	var group sync.WaitGroup
	for i, to := range targets {
		group.Go(func() {
			err := survey.Connect(ctx, ct.from.namespace, ct.from.address, to)
			out[i] = attempt{to: to, err: err}
		})
	}
	group.Wait()
	return out
}

func failedAttempts(all []attempt) []attempt {
	return slices.DeleteFunc(slices.Clone(all), func(a attempt) bool { return a.err == nil })
}

// applyResults adds steps for the test connections. A failure overrules the trace's outcome. A success does not,
// because a handshake does not show that full-size packets pass, or that a client's proxy settings are harmless.
func (ct connectionTest) applyResults(all []attempt) {
	failed := failedAttempts(all)
	switch {
	case len(all) == 0:
		return
	case len(all) == 1 && len(failed) == 0:
		ct.trace.pass(ct.from.where, fmt.Sprintf("a test connection to %s succeeds", ct.describeTarget(all[0].to)))
	case len(all) > len(failed):
		ct.trace.pass(ct.from.where, fmt.Sprintf("%d of %d test connections succeed", len(all)-len(failed), len(all)))
	}

	addresses := 1 + len(ct.trace.otherAddresses) // the traced address, and the rest
	if untried := addresses - maxTargets; untried > 0 {
		ct.trace.note(ct.from.where, fmt.Sprintf("%d further addresses got no test connection", untried))
	}
	if len(failed) > 0 {
		ct.overruleTrace(failed)
	}
}

// overruleTrace adds steps for the first few failed test connections, and makes their failure the trace's outcome: a
// closed port if all were refused and the trace has found one, and otherwise a drop.
func (ct connectionTest) overruleTrace(failed []attempt) {
	advice := ""
	end := closedContainerPort
	foundClosedPort := slices.ContainsFunc(ct.trace.steps, func(s httpapi.Step) bool { return strings.Contains(s.What, noProcess) })
	shown := make(map[string]bool)
	for _, a := range failed {
		what, fix := describeFailure(a.err)
		if !errors.Is(a.err, syscall.ECONNREFUSED) || !foundClosedPort { // a firewall can refuse too
			end = stopped
		}
		what = fmt.Sprintf("a test connection to %s %s", ct.describeTarget(a.to), what)
		if !shown[what] && len(shown) < maxFailuresShown {
			shown[what] = true
			advice = cmp.Or(advice, fix) // keep the first failure's advice
			ct.trace.addStep(ct.from.where, what, "", drop)
		}
	}

	// Keep the trace's own advice only if the trace has found a possible cause.
	foundCause := ct.trace.outcome.end == closedContainerPort || ct.trace.outcome.certainty != certain
	if !foundCause || ct.trace.advice == "" {
		ct.trace.advice = advice
	}
	ct.trace.outcome = outcome{end: end, certainty: certain}
}

// describeFailure says why a test connection has failed, and returns the advice for that.
func describeFailure(err error) (what, advice string) {
	switch {
	case errors.Is(err, syscall.ECONNREFUSED):
		return "is refused", adviceRefused
	case errors.Is(err, syscall.EADDRNOTAVAIL), errors.Is(err, syscall.EADDRINUSE):
		return "fails: the source has no free source port for that destination",
			"have the client reuse its connections, or widen net.ipv4.ip_local_port_range in its network namespace"
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, os.ErrDeadlineExceeded),
		errors.Is(err, syscall.ETIMEDOUT):
		return fmt.Sprintf("times out after %s", diag.ConnectTime), adviceUnexplained
	}

	if cause, ok := errors.AsType[syscall.Errno](err); ok { // the rest of the error repeats the addresses
		err = cause
	}
	return "fails: " + err.Error(), adviceUnexplained
}

func (ct connectionTest) describeTarget(to netip.AddrPort) string {
	if c, found := ct.containerAt(to.Addr()); found {
		return fmt.Sprintf("%s (%s)", ct.describeContainer(c), to)
	}
	return to.String()
}

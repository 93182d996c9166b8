package why

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"sync"
	"syscall"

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
func (ct connectionTest) chooseTargets(dialed netip.AddrPort) (out []netip.AddrPort) {
	ours := ct.trace.receiver != nil || ct.trace.remote != nil || ct.packet.servicePacket != nil
	if ct.packet.protocol != netstate.TCP || !ours || !ct.trace.outcome.passes() {
		return nil
	}
	if ct.packet.servicePacket != nil {
		return slices.Repeat([]netip.AddrPort{dialed},
			max(1, min(2*diag.ReadyBackends(ct.packet.servicePacket.service)-1, maxServicePortTests)))
	}

	out = append(out, netip.AddrPortFrom(cmp.Or(ct.trace.firstBackend, dialed.Addr()), dialed.Port()))
	for _, address := range ct.trace.otherAddresses {
		if _, known := ct.containerAt(address); known && len(out) < maxTargets {
			out = append(out, netip.AddrPortFrom(address, dialed.Port()))
		}
	}
	return out
}

// connectAll opens a connection to each target at once, and closes it without sending data. For a VIP, it connects to
// the backends, and if they all accept, to the VIP itself. If only that connection fails, it alone is returned, because
// every real one goes to the VIP.
func (ct connectionTest) connectAll(ctx context.Context, dialed netip.AddrPort) []attempt {
	if ct.from.where == "" {
		return nil
	}

	try := func(targets ...netip.AddrPort) []attempt {
		ctx, cancel := context.WithTimeout(ctx, diag.ConnectTime)
		defer cancel()
		out := make([]attempt, len(targets))
		var group sync.WaitGroup
		for i, to := range targets {
			group.Go(func() {
				out[i] = attempt{to: to,
					err: survey.Connect(ctx, ct.from.namespace, ct.from.address, to)}
			})
		}
		group.Wait()
		return out
	}

	all := try(ct.chooseTargets(dialed)...)
	if !ct.trace.firstBackend.IsValid() || len(all) == 0 || len(failedAttempts(all)) > 0 {
		return all
	}

	toVIP := try(dialed)
	if len(failedAttempts(toVIP)) == 0 {
		return append(all, toVIP...)
	}

	ct.trace.addStep(ct.from.where, "test connections to the backends' own addresses succeed", "", pass)
	return toVIP
}

func failedAttempts(all []attempt) []attempt {
	var failed []attempt
	for _, a := range all {
		if a.err != nil {
			failed = append(failed, a)
		}
	}
	return failed
}

// addResults adds the results of the test connections. A failure overrules the trace. A success changes nothing,
// because a handshake does not show that full-size packets pass, or that a client's proxy settings are harmless.
func (ct connectionTest) addResults(all []attempt) {
	failed := failedAttempts(all)
	switch {
	case len(all) == 0:
		return
	case len(all) == 1 && len(failed) == 0:
		ct.trace.addStep(ct.from.where, fmt.Sprintf("a test connection to %s succeeds", ct.describeTarget(all[0].to)),
			"",
			pass)
	case len(all) > len(failed):
		ct.trace.addStep(ct.from.where,
			fmt.Sprintf("%d of %d test connections succeed", len(all)-len(failed), len(all)),
			"", pass)
	}

	if untried := len(ct.trace.otherAddresses) + 1 - maxTargets; untried > 0 {
		ct.trace.note(ct.from.where, fmt.Sprintf("%d further addresses got no test connection", untried))
	}
	if len(failed) == 0 {
		return
	}

	advice := ""
	end := closedContainerPort
	shown := make(map[string]bool)
	for _, a := range failed {
		what, fix := describeFailure(a.err)
		if !errors.Is(a.err, syscall.ECONNREFUSED) {
			end = stopped
		}
		what = fmt.Sprintf("a test connection to %s %s", ct.describeTarget(a.to), what)
		if !shown[what] && len(shown) < maxFailuresShown {
			shown[what] = true
			advice = cmp.Or(advice, fix)
			ct.trace.addStep(ct.from.where, what, "", drop)
		}
	}

	if ct.trace.outcome.end != closedContainerPort && ct.trace.outcome.certainty == certain {
		// The trace has found no cause, so its advice is for something else.
		ct.trace.advice = ""
	}

	ct.trace.outcome = outcome{end: end, certainty: certain}
	ct.trace.advice = cmp.Or(ct.trace.advice, advice)
}

// describeFailure says why a test connection has failed, and returns the advice for that.
func describeFailure(err error) (what, advice string) {
	switch {
	case errors.Is(err, syscall.ECONNREFUSED):
		return "is refused",
			"check that the server listens on that port, on all its addresses, and that no firewall rejects the connection"
	case errors.Is(err, syscall.EADDRNOTAVAIL), errors.Is(err, syscall.EADDRINUSE):
		return "fails: the source has no free source port for that destination",
			"have the client reuse its connections, or widen net.ipv4.ip_local_port_range in its network namespace"
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, os.ErrDeadlineExceeded),
		errors.Is(err, syscall.ETIMEDOUT):
		return fmt.Sprintf("times out after %s", diag.ConnectTime),
			"look for a server that hangs, and run on both hosts: dnet doctor"
	}

	if cause, is := errors.AsType[syscall.Errno](err); is { // the rest of the error repeats the addresses
		err = cause
	}
	return "fails: " + err.Error(), "find the cause: dnet doctor"
}

func (ct connectionTest) describeTarget(to netip.AddrPort) string {
	if c, known := ct.containerAt(to.Addr()); known {
		return fmt.Sprintf("%s (%s)", ct.describeContainer(c), to)
	}
	return to.String()
}

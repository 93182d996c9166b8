package diag

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cluster/hoststate"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/echo"
	"github.com/docker/libnetwork/internal/util/shellcmd"
)

const (
	// AnswerTime is how long to wait for another host's measurement. It allows for three rounds of unanswered pings,
	// plus the store's delay.
	AnswerTime = 3*echo.Limit + time.Second
	// Several is the minimum number of peers with which a host's tests must fail before the host itself is blamed,
	// rather than the paths to those peers.
	Several = 2
	// FixNarrow is the advice for a path that loses full-size packets.
	FixNarrow = "raise the MTU between the hosts, or re-create the networks with a smaller com.docker.network.driver.mtu"
)

// Reach asks all hosts to test their connectivity to each other, and reports the problems found. It waits up to
// AnswerTime for each host. If a host times out, later calls of Reach stop waiting for that host until it answers
// again. The report still includes the tests that other hosts ran against the unresponsive host.
func Reach(ctx context.Context, o Options, hosts []httpapi.ReachHost) (httpapi.ClusterReach, error) {
	out, _, err := o.Gather(ctx, HostQuestion{}, hosts, nil)
	return out, cnm.Wrap("query other hosts", err)
}

// Gather sends the question q to the hosts whose IDs are in "to", or to all if that is empty. It returns a report on
// the given hosts, whose entries it updates in place, and each answer by host ID. It does not wait for a silent daemon.
func (o Options) Gather(ctx context.Context, q HostQuestion, hosts []httpapi.ReachHost, to []string) (httpapi.ClusterReach, map[string]Measurement, error) {
	out := httpapi.ClusterReach{Hosts: hosts, Pairs: []httpapi.ReachPair{}, Problems: []httpapi.ReachProblem{}}
	var expected []string
	for _, h := range hosts {
		if !daemonIsSilent(h) {
			expected = append(expected, h.ID)
		}
	}

	ctx, cancel := context.WithTimeout(ctx, AnswerTime)
	defer cancel()
	texts, err := o.Engine.Shared.Requests.Ask(ctx, to, q, expected)
	if err != nil {
		return out, nil, err
	}
	answers := mergeAnswers(o.Engine.View(), &out, texts)

	cluster := ClusterStateOf(o.Engine) // read now, because a host may have gone down during the wait
	out.Problems = append(out.Problems, findProblems(out, cluster.stateByID)...)
	return out, answers, nil
}

// mergeAnswers decodes the hosts' answers, and returns them by host ID. In out, it marks the hosts that have answered,
// and adds their test results.
func mergeAnswers(v *cnm.View, out *httpapi.ClusterReach, texts map[string]json.RawMessage) map[string]Measurement {
	answers := make(map[string]Measurement)
	hears := make(map[[2]string]bool) // hears[{a, b}] is true if host a receives packets from host b
	for i := range out.Hosts {
		h := &out.Hosts[i]
		var m Measurement
		if text, answered := texts[h.ID]; !answered || json.Unmarshal(text, &m) != nil {
			continue
		}
		answers[h.ID] = m
		h.Measured = true
		h.Containers = max(m.Containers, 0)

		for _, p := range m.Pairs {
			n := v.Network(p.Network)
			toOtherHost := slices.ContainsFunc(out.Hosts, func(other httpapi.ReachHost) bool { return other.ID == p.To && p.To != h.ID })
			deleted := n == nil && p.Network != ""
			if deleted || !toOtherHost || p.Microseconds < 0 || p.Size < 0 {
				continue // the network was deleted, or the answer is implausible
			}
			p.From = h.ID
			if n != nil {
				p.Network = n.Name // the answer has the network's ID, and the report its name
			}
			hears[[2]string{p.From, p.To}] = hears[[2]string{p.From, p.To}] || p.Hears
			out.Pairs = append(out.Pairs, p.ReachPair)
		}
	}

	// Drop the result of a one-way probe if the receiving host did not report on it, because only the receiver knows
	// whether the probe arrived. One-way probes are the results whose Network field is empty.
	out.Pairs = slices.DeleteFunc(out.Pairs, func(p httpapi.ReachPair) bool {
		_, receiverReported := hears[[2]string{p.To, p.From}]
		return p.Network == "" && !receiverReported
	})
	for i, p := range out.Pairs {
		out.Pairs[i].Arrives = gotReply(p) || hears[[2]string{p.To, p.From}]
	}
	return answers
}

func daemonIsSilent(h httpapi.ReachHost) bool { return hoststate.Silent(h.Seen) }

// findProblems derives per-host and per-pair problems from a reachability result.
func findProblems(r httpapi.ClusterReach, stateOf func(hostID string) hoststate.State) []httpapi.ReachProblem {
	f := &faults{names: make(map[string]string), pairs: worstResults(r.Pairs)}
	for _, h := range r.Hosts {
		f.names[h.ID] = distinctName(h, r.Hosts)

		answersPings := slices.ContainsFunc(r.Pairs, func(p httpapi.ReachPair) bool { return p.To == h.ID && gotReply(p) })
		if stateOf(h.ID).Off() && !h.Measured && !answersPings {
			f.add(h.ID, "", lostHostAdvice(h), "%s: it answers no probes, and its daemon is not heard, so it is off or cut off", f.names[h.ID])
			continue // that explains all failed tests with this host
		}
		f.hosts = append(f.hosts, h.ID)
		f.checkDaemon(h)
	}

	f.attributeFailures(losesAllPackets, f.silentHost, f.silentPair)
	f.attributeFailures(losesLargePackets, f.narrowHost, f.narrowPair)
	return f.found
}

// distinctName returns a host's name for messages. It adds the ID if the name is empty, or another host's too.
func distinctName(h httpapi.ReachHost, all []httpapi.ReachHost) string {
	hasSameName := func(other httpapi.ReachHost) bool { return other.ID != h.ID && other.Name == h.Name }
	if h.Name == "" || slices.ContainsFunc(all, hasSameName) {
		return strings.TrimSpace(h.Name + " " + engine.ShortID(h.ID))
	}
	return h.Name
}

// worstResults returns the worst test result for each direction between two hosts, by the IDs of the sending and the
// receiving host.
func worstResults(results []httpapi.ReachPair) map[[2]string]httpapi.ReachPair {
	worst := make(map[[2]string]httpapi.ReachPair)
	for _, p := range results {
		between := [2]string{p.From, p.To}
		earlier, testedBefore := worst[between]
		isWorse := gotReply(earlier) && (!gotReply(p) || losesLargePackets(p))
		if !testedBefore || isWorse {
			worst[between] = p
		}
	}
	return worst
}

// gotReply reports whether a test has measured a round-trip time.
func gotReply(p httpapi.ReachPair) bool { return p.Microseconds != 0 }

// losesAllPackets reports whether a ping got no reply, or a one-way probe did not arrive.
func losesAllPackets(p httpapi.ReachPair) bool {
	isPing := p.Network != ""
	return !gotReply(p) && (isPing || !p.Arrives)
}

// losesLargePackets reports whether a small ping got a reply, but one of the full MTU did not.
func losesLargePackets(p httpapi.ReachPair) bool { return gotReply(p) && !p.Whole }

// faults collects the problems found in a reachability result.
type faults struct {
	hosts []string          // IDs, in the order in which problems are reported
	names map[string]string // host names by ID
	// pairs holds the connectivity test results, keyed by the IDs of the sending and the receiving host. If two hosts
	// were tested more than once, it holds the worst result.
	pairs map[[2]string]httpapi.ReachPair
	found []httpapi.ReachProblem
}

func (f *faults) add(from, to, fix, format string, values ...any) {
	f.found = append(f.found, httpapi.ReachProblem{From: from, To: to, Message: fmt.Sprintf(format, values...), Fix: fix})
}

func lostHostAdvice(h httpapi.ReachHost) string {
	return "start it; if the host is permanently lost: " + shellcmd.Line("dnet cluster rm", engine.ShortID(h.ID))
}

// checkDaemon adds a problem if a host's daemon sends no heartbeats, or has returned no measurements.
func (f *faults) checkDaemon(h httpapi.ReachHost) {
	name := f.names[h.ID]
	advice := lostHostAdvice(h)
	switch {
	case h.Seen.IsZero():
		f.add(h.ID, "", advice, "%s: it has containers, but its daemon has never reported", name)
	case daemonIsSilent(h):
		f.add(h.ID, "", advice, "%s: its daemon has not reported for %s", name, time.Since(h.Seen).Round(time.Second))
	case !h.Measured:
		f.add(h.ID, "", "check that its daemon is running, and that its version is not older than this one", "%s: its daemon returned no measurements in time", name)
	}
}

// attributeFailures attributes each failed connectivity test to one host or to a pair of hosts. The "fails" callback
// decides whether a test has failed. The "host" callback is called for each host that was tested with at least two
// peers and failed with all of them. The "pair" callback is called for each remaining pair of hosts with a failed test.
func (f *faults) attributeFailures(fails func(httpapi.ReachPair) bool, host func(id string, example httpapi.ReachPair, others int), pair func(p, back httpapi.ReachPair)) {
	failed := func(a, b string) (p httpapi.ReachPair, tried, bad bool) {
		there, is := f.pairs[[2]string{a, b}]
		back, isBack := f.pairs[[2]string{b, a}]
		if is && fails(there) {
			return there, true, true
		}
		return back, is || isBack, isBack && fails(back)
	}
	alone := make(map[string]bool)
	for _, a := range f.hosts {
		var example httpapi.ReachPair
		tried, bad := 0, 0
		for _, b := range f.hosts {
			if p, is, fails := failed(a, b); fails {
				example, tried, bad = p, tried+1, bad+1
			} else if is {
				tried++
			}
		}
		if bad >= Several && bad == tried {
			alone[a] = true
			host(a, example, bad)
		}
	}
	for i, a := range f.hosts {
		for _, b := range f.hosts[i+1:] {
			if p, _, bad := failed(a, b); bad && !alone[a] && !alone[b] {
				pair(p, f.pairs[[2]string{p.To, p.From}])
			}
		}
	}
}

func (f *faults) silentHost(id string, p httpapi.ReachPair, others int) {
	f.add(id, "", AdviseSilentTunnel(fmt.Sprint("UDP port ", p.Port)), "%s: no answer between it and all %d other hosts that were probed", f.names[id], others)
}

// AdviseSilentTunnel returns the advice for a tunnel that loses all packets, if no check has shown why.
func AdviseSilentTunnel(ports string) string {
	return "if the hosts find no fault of their own, check that the path between them admits " + ports + "; first run on both: dnet doctor"
}

// silentPair adds a problem for two hosts that cannot ping each other. If packets arrive in only one direction, the
// message names the direction in which they are lost.
func (f *faults) silentPair(p, back httpapi.ReachPair) {
	if p.Arrives && !back.Arrives && back.From != "" {
		p, back = back, p
	}
	from, to := f.names[p.From], f.names[p.To]
	if p.Arrives && back.Arrives {
		f.add(p.From, p.To, "check the firewalls of these containers and of their hosts; ignore this if they drop pings on purpose",
			"%s -> %s: packets arrive in both directions, but containers answer no pings", from, to)
		return
	}
	if back.Arrives {
		f.add(p.From, p.To, AdviseSilentTunnel(fmt.Sprintf("UDP port %d of %s", p.Port, to)),
			"%s -> %s: no answer: UDP port %d of %s receives nothing from %s, but the reverse direction works", from, to, p.Port, to, from)
		return
	}
	f.add(p.From, p.To, AdviseSilentTunnel(fmt.Sprint("UDP port ", p.Port)), "%s -> %s: no answer through the tunnel at UDP port %d", from, to, p.Port)
}

func (f *faults) narrowHost(id string, p httpapi.ReachPair, others int) {
	f.add(id, "", FixNarrow, "%s: small packets pass between it and all %d other hosts that were probed, but %d-byte packets do not: connections will stall",
		f.names[id], others, p.Size)
}

func (f *faults) narrowPair(p, _ httpapi.ReachPair) {
	f.add(p.From, p.To, FixNarrow, "%s -> %s: small packets pass, but %d-byte packets do not: connections will stall", f.names[p.From], f.names[p.To], p.Size)
}

package scenario

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/docker/libnetwork/test/scenario/model"
)

// How many probes are repeated during a step, and how many are sent for each that is explained.
const watchedEachStep, probesEachWhy = 3, 16

type options struct {
	t testing.TB
	// programs is the directory of ours, and podman that of podman 5.
	programs, podman string
	// outdated has the directory of the previous release's programs for each host that runs them, by the host's number.
	outdated map[int]string
	// lifetime is how long a server keeps a connection open; zero for long enough to outlast an outage.
	lifetime time.Duration
	// patience is how long a change may take to reach all hosts.
	patience time.Duration
	// probes is how many are sent after each step.
	probes int
	// spread is how many sockets probe a service with several backends.
	spread int
	// serverFaults is how many times "dnet why" is asked about a server that hangs, is dead or refuses connections.
	serverFaults int
	// resets says which steps have their effect on open connections to services checked.
	resets resetChecks
	// only, if set, selects the probes that are sent and explained in place of a sample.
	only   func(model.Probe) bool
	totals *totals
}

// failure is the first thing that went wrong in a scenario.
type failure struct {
	cause error
	// step is the index of the step, or -1 if the hosts did not come up.
	step           int
	commands, logs string
	// state is what the hosts' kernels held.
	state string
}

// String puts the long state first, so that the end of a test's output shows the cause.
func (f *failure) String() string { return f.state + "\n" + f.summary() }

func (f *failure) summary() string { return fmt.Sprintf("%s\n\n%s\n%v", f.commands, f.logs, f.cause) }

// play runs a scenario and returns nil if all went well. It skips steps that are not possible.
func play(ctx context.Context, s model.Scenario, o options) *failure {
	l := &lab{options: o, ctx: ctx}
	f := &failure{cause: l.open(s.Hosts), step: -1}
	for f.cause == nil && f.step+1 < len(s.Steps) {
		f.step++
		f.cause = l.step(f.step, s.Steps[f.step])
	}
	if f.cause == nil && l.world.Outage.Host == 0 {
		f.cause = inOrder(l.checkWhyEverywhere, func() error { return together(l.hosts, (*host).checkHealth) })
	}
	if f.cause != nil {
		f.state = l.state()
	}
	for _, h := range l.hosts {
		f.logs += h.warnings()
		if f.cause != nil && *inspect != "" && h.server.Machine != nil {
			out, _ := enter(h.server.Machine, fmt.Sprintf("set +e; PATH='%s':$PATH; %s", h.programs(), *inspect)).CombinedOutput()
			f.logs += fmt.Sprintf("%s$ %s\n%s", h, *inspect, out)
		}
	}
	closeErr := l.close()
	if f.cause = errors.Join(cmp.Or(f.cause, l.leaked), closeErr); f.cause == nil {
		return nil
	}
	f.commands = strings.Join(l.journal, "\n")
	return f
}

// allOf calls do for all at once, and returns every error.
func allOf[T any](all []T, do func(T) error) error {
	errs := make([]error, len(all))
	var group sync.WaitGroup
	for i, one := range all {
		group.Go(func() { errs[i] = do(one) })
	}
	group.Wait()
	return errors.Join(errs...)
}

func (l *lab) step(index int, step model.Step) error {
	before, was := l.world, l.expected
	after := before.After(step)
	if after == nil {
		return nil
	}
	expected := after.Probes()
	held, err := l.holdConnections(index, step)
	defer held.close()
	if err != nil {
		return err
	}
	stop := l.watch(index, step, after, expected)
	l.mu.Lock()
	l.world, l.expected, l.previous = after, expected, was
	if _, flushes := step.(model.Flush); flushes {
		l.flushes++
	}
	l.mu.Unlock()
	err = inOrder(func() error { return l.do(step, before) }, l.awaitRecords, l.repeatAdvice, l.readAddresses, held.check, l.checkDockerAPI)
	stop()
	if err != nil {
		return err
	}
	probes := l.sample(index, l.probes, slices.Collect(maps.Keys(expected)), was)
	err = allOf(probes, func(p model.Probe) error { return l.check(p, was[p]) })
	probes = slices.DeleteFunc(probes, func(p model.Probe) bool { h, _ := l.explainer(l.route(p)); return h == nil })
	for _, p := range l.sample(-index, l.probes/probesEachWhy, probes, was) {
		if err == nil {
			err = l.checkWhy(p)
		}
	}
	if err == nil {
		err = l.checkWhyWithFault(probes)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return errors.Join(l.leaked, err)
}

// sample picks probes evenly from classes, so that rare paths are sent as often as common ones. It depends on the scenario alone.
func (l *lab) sample(salt, count int, all []model.Probe, was map[model.Probe]model.Expectation) (out []model.Probe) {
	if l.only != nil {
		return slices.DeleteFunc(slices.Clone(all), func(p model.Probe) bool { return !l.only(p) })
	}
	type class struct {
		path                                             model.Path
		must, policy, detour, changed, open, local, late bool
	}
	type ranked struct {
		model.Probe
		round int
		hash  uint64
	}
	var order []ranked
	for _, p := range all {
		hash := fnv.New64a()
		_, _ = fmt.Fprint(hash, p, salt, "mix")
		order = append(order, ranked{Probe: p, hash: hash.Sum64() * 0x9e3779b97f4a7c15})
	}
	slices.SortFunc(order, func(a, b ranked) int { return cmp.Compare(a.hash, b.hash) })
	rounds := make(map[class]int)
	for i, p := range order {
		e := l.expected[p.Probe]
		c := class{path: p.Path, changed: !slices.Equal(e.May, was[p.Probe].May)}
		if e.Must || e.Policy {
			c.must, c.policy, c.detour, c.open = e.Must, e.Policy, e.Detour, e.Must && l.flows[p.Probe] != nil
			c.local = p.From.Container != ""
		}
		if p.DNS() { // which answer is right depends on how the network's name sorts
			c.late = len(e.Networks) > 0 && e.Must && e.Networks[0] > model.Gateway
		}
		order[i].round = rounds[c]
		rounds[c]++
	}
	slices.SortStableFunc(order, func(a, b ranked) int { return cmp.Compare(a.round, b.round) })
	for _, p := range order[:min(count, len(order))] {
		out = append(out, p.Probe)
	}
	return out
}

// watch sends probes that a policy forbids before and after a step, until stop is called. After a flush they measure the time
// until the repair instead.
func (l *lab) watch(index int, step model.Step, after *model.World, expected map[model.Probe]model.Expectation) (stop func()) {
	reboot, reboots := step.(model.Reboot)
	_, flushes := step.(model.Flush)
	var candidates []model.Probe
	for p, was := range l.expected {
		is, stays := expected[p]
		// A reboot ends the source, or may give the target's address to another container.
		moves := reboots && p.From.Host != 0 && (reboot.Host == 0 || reboot.Host == p.From.Host || (p.Path == model.Direct && reboot.Host == after.Container(p.Name).Host))
		if stays && was.Policy && len(was.May)+len(is.May) == 0 && !moves && p.Network != model.Gateway && (p.UDP || !flushes) {
			candidates = append(candidates, p)
		}
	}
	ctx, cancel := context.WithCancel(l.ctx)
	var group sync.WaitGroup
	var first, last time.Time
	for _, p := range l.sample(index, watchedEachStep, candidates, l.expected) {
		r, interval, guard := l.route(p), 25*time.Millisecond, l.guard(p)
		if flushes {
			interval, guard = 5*time.Millisecond, func(string) { last = time.Now(); first = cmp.Or(first, last) }
		}
		group.Go(func() {
			for ctx.Err() == nil {
				next := time.After(interval)
				_ = l.send(r, l.ticket(l.onceConnected(guard)), ticketSize, interval)
				<-next
			}
		})
	}
	return func() {
		cancel()
		group.Wait()
		l.mu.Lock()
		defer l.mu.Unlock()
		if !first.IsZero() {
			l.totals.exposed(last.Sub(first))
		}
	}
}

// onceConnected returns a guard for a message that is sent now. A container joins its networks one by one, so its port may rightly be
// open until it has joined the one with the policy. A packet of that time can wait for neighbour discovery until the server runs.
func (l *lab) onceConnected(guard func(receiver string)) func(receiver string) {
	sent := time.Now()
	return func(receiver string) {
		if len(l.world.EndpointsOf(receiver)) < 2 || sent.After(l.started[receiver]) {
			guard(receiver)
		}
	}
}

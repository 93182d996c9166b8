package flows

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
)

// page is the maximum number of flows that one call of [Feature.Flows] returns. It bounds how long the call blocks the
// goroutine that reads the kernel's packet log.
const page = 500

// Filter selects flows. Zero fields select all.
type Filter struct {
	// Selection selects the flows whose source or destination is a matching container. If Selection.Shared is set,
	// every container in the flow must also be on a cluster network.
	Selection
	// Network matches the network name of either end.
	Network string
	Verdict Verdict
	// Policy selects the flows that the named policy decided. The format is NAME or NAME.NETWORK.
	Policy string
	Port   uint16
	Since  time.Time
}

func (w Filter) wants(f *Flow) bool {
	private := func(e End) bool { return e.Container != nil && !e.Container.shared }
	switch {
	case w.Shared && (private(f.From) || private(f.To)),
		w.Network != "" && w.Network != f.From.Network && w.Network != f.To.Network,
		w.Verdict != "" && w.Verdict != f.Verdict,
		w.Port != 0 && w.Port != f.Port,
		f.Last.Before(w.Since):
		return false
	case w.Policy != "" && !slices.ContainsFunc(f.Policies, func(name string) bool { return name == w.Policy || strings.HasPrefix(name, w.Policy+".") }):
		return false
	}
	return w.has(f.From.Container) || w.has(f.To.Container)
}

// Flows returns the matching flows whose Sequence is greater than after, in order of Sequence. If more is true, call it
// again with the last flow's Sequence.
func (f *Feature) Flows(filter Filter, after uint64) (flows []Flow, more bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	flows = f.table.after(after, time.Now(), filter.wants)
	return flows, len(flows) == page
}

// Counters holds this host's totals of dropped and missed packets.
type Counters struct {
	// Policies has an entry for every policy that can drop packets on this host, even if it has dropped none.
	Policies []PolicyCount
	// Unlogged counts the packets that exceeded a container's log rate limit. Lost counts the logged packets that
	// overflowed the log reader's buffer. Evicted counts the connections in flows that were evicted from the flow
	// table.
	Unlogged, Lost, Evicted uint64
}

// Missed returns the number of connections and packets that are missing from the recorded flows.
func (c Counters) Missed() uint64 { return c.Unlogged + c.Lost + c.Evicted }

// PolicyCount is how many packets a policy has dropped, or audited.
type PolicyCount struct {
	Network, Policy string
	Verdict         Verdict
	Packets         uint64
}

// Counters returns this host's totals of dropped and missed packets. It skips reading the kernel's counters if there
// are no policies and no flow has been recorded.
func (f *Feature) Counters(ctx context.Context) (Counters, error) {
	f.mu.Lock()
	out, used := Counters{Lost: f.lost, Evicted: f.table.evicted}, f.table.entries != nil
	denied := maps.Clone(f.denied)
	f.mu.Unlock()
	networks := slices.DeleteFunc(f.Core.View().Networks(), func(n *cnm.Network) bool { return !hasPolicies(n) })
	if !used && len(networks) == 0 {
		return out, nil
	}
	counted, err := f.Log.Counters(ctx)
	if err != nil && !errors.Is(err, cnm.Unsupported) {
		return out, err
	}
	out.Unlogged = counted.Unlogged
	for _, n := range networks {
		for _, p := range n.Policies {
			verdict, reason := verdictOf(&p), netstate.LogInboundDrop
			if p.Egress != nil {
				reason = map[Verdict]netstate.LogReason{Dropped: netstate.LogEgressDrop, Audited: netstate.LogEgressAudit}[verdict]
			}
			packets := counted.Packets[netstate.PolicyVerdict{Number: p.Number, Reason: reason}] + denied[denial{p.Name + "." + n.Name, verdict}]
			out.Policies = append(out.Policies, PolicyCount{n.Name, p.Name, verdict, packets})
		}
	}
	return out, nil
}

// Package flows is the feature that records where containers connect and what policies drop.
//
// Policy rules always log their drops, so the kernel's packet log is read whenever a network has policies. Allowed
// connections are logged only for containers that have an allow-list, or that a [Recording] selects; their bridge ports get a firewall rule
// (netstate.Trace) that logs new connections. Without policies or recordings, the feature is idle.
package flows

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/feature/attach"
	"github.com/docker/libnetwork/internal/feature/policy/egress"
	"github.com/docker/libnetwork/internal/kernel/sys"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/util/undo"
)

// Options holds the feature's dependencies.
type Options struct {
	// Node is this host's ID.
	Node   string
	Core   *core.Core
	Log    sys.PacketLog
	Attach *attach.Feature
	// Egress is the egress policy feature. It reports containers' DNS lookups, and tells which DNS name made the
	// firewall allow an address.
	Egress *egress.Feature
}

// kind names the background work (core.Scope.Kind) that updates the packet log reader and the traced ports.
const kind = "flow recording"

// Feature records containers' connections and the packets that policies drop. It implements [cnm.Feature].
type Feature struct {
	Options
	enabled atomic.Bool
	// canTrace reports whether the kernel can log allowed connections. hasLists is set once a container has an allow-list, and
	// readsForLists once the packet log is read for that reason.
	canTrace                func() bool
	hasLists, readsForLists atomic.Bool
	// recordings holds the active recordings. The slice is copied on write.
	recordings atomic.Pointer[[]Recording]
	// applied maps each sandbox ID to the recordings for which its connection-logging firewall rules were installed. An
	// entry changes only under the sandbox's lock, so that a change computes its "before" state from the rules that the
	// kernel really has.
	applied sync.Map
	// stop stops the reader of the kernel's packet log. It is nil if no reader is running. Only the background job
	// Feature.apply uses this field.
	stop func()
	// broken holds the error with which the log reader failed.
	broken atomic.Pointer[error]
	// generation counts commits. Data derived from the records in an earlier generation may be stale.
	generation atomic.Uint64

	editing sync.Mutex // held while recordings are replaced
	expiry  *time.Timer

	mu sync.Mutex // guards what follows; never held while blocking
	// directory finds the container that a logged packet belongs to. It is nil while the kernel's packet log is not
	// being read.
	directory *directory
	table     table
	repeats   repeats
	unclaimed unclaimed
	// lost counts the logged packets that did not reach the flow table because a buffer was full.
	lost uint64
	// denied counts the verdicts that the kernel has no counter for, such as refused DNS lookups.
	denied map[denial]uint64
}

type denial struct {
	policy  string // NAME.NETWORK
	verdict Verdict
}

// New returns the feature. It does not read the kernel's packet log until Enable is called.
func New(options Options) *Feature {
	f := &Feature{Options: options, denied: make(map[denial]uint64)}
	f.canTrace = sync.OnceValue(func() bool { return f.Log.CanTrace(context.Background()) == nil })
	f.table.hasEnded = f.hasEnded
	f.recordings.Store(new([]Recording))
	f.Core.Queue.Handle(kind, f.apply)
	return f
}

// Enable turns the feature on. Only programs that can serve flow queries call it.
func (f *Feature) Enable() {
	f.enabled.Store(true)
	f.Core.Queue.Add(kind, "")
}

func (f *Feature) current() []Recording { return *f.recordings.Load() }

func (f *Feature) appliedTo(sandboxID string) []Recording {
	stored, _ := f.applied.Load(sandboxID)
	out, _ := stored.([]Recording)
	return out
}

func (f *Feature) setApplied(sandboxID string, recordings []Recording) {
	if len(recordings) == 0 {
		f.applied.Delete(sandboxID)
	} else {
		f.applied.Store(sandboxID, recordings)
	}
}

// outdated reports whether a sandbox has connection-logging rules that the current recordings do not require, or lacks
// rules that they do.
func (f *Feature) outdated(v *cnm.View, sandboxID string, current []Recording) bool {
	return f.isTraced(f.appliedTo(sandboxID), v, sandboxID) != f.isTraced(current, v, sandboxID)
}

// Reserve applies the active recordings to the change's sandboxes, so that a container that starts during a recording
// is traced from its first packet.
func (f *Feature) Reserve(_ context.Context, u *undo.Stack, v *cnm.View, c *cnm.Change) error {
	if !f.enabled.Load() {
		return nil
	}
	f.keepLastRules(v, c)

	current := f.current()
	for _, id := range c.SandboxIDs() {
		// Switch the sandbox to the current flow recordings in two cases only. The first is a repair, which compares the
		// new rules with the kernel's actual state. The second is a switch that leaves the sandbox's logging rules
		// unchanged. Other switches are unsafe, because an ordinary commit compares only with the previous desired state.
		if was := f.appliedTo(id); len(was)+len(current) > 0 && ((c.Found != nil && c.Repair) || !f.outdated(v, id, current)) {
			f.setApplied(id, current)
			u.Push("roll back the flow recording", func(context.Context) error { f.setApplied(id, was); return nil })
		}
	}
	return nil
}

// Parts returns the firewall rules that log new connections on the bridge ports of recorded containers.
func (f *Feature) Parts(v *cnm.View, c *cnm.Change) (out []netstate.Part, err error) {
	for _, id := range c.SandboxIDs() {
		if !f.isTraced(f.appliedTo(id), v, id) {
			continue
		}
		sb := v.Sandbox(id)
		ports, err := f.ports(v, sb)
		if err != nil {
			return nil, err
		}
		if egress.AwaitsGateway(v, sb) {
			ports = append(ports, port{sb.Owner(), netstate.OtherPorts})
		}
		for _, p := range ports {
			out = append(out, netstate.Part{Owner: p.owner, Intents: []netstate.Intent{{Kind: netstate.Trace, Link: p.link}}})
		}
	}
	return out, nil
}

// port is a sandbox's link on a bridge of the host.
type port struct{ owner, link string }

func (f *Feature) ports(v *cnm.View, sb *cnm.Sandbox) (out []port, err error) {
	parts, err := f.Attach.Sandbox(v, sb)
	for _, part := range parts {
		for _, link := range part.Links {
			if part.Namespace == "" && link.Master != "" {
				out = append(out, port{part.Owner, link.Name})
			}
		}
	}
	if link := sb.Runtime.Uplink.Gateway; link != "" {
		out = append(out, port{sb.Owner(), link})
	}
	return out, err
}

// Follow updates the index of containers, and queues an update of the log reader and trace rules if the change requires
// one.
func (f *Feature) Follow(_ context.Context, v *cnm.View, c *cnm.Change) {
	if !f.enabled.Load() {
		return
	}
	f.followConfined(v, c)
	ids, current := c.SandboxIDs(), f.current()
	due := slices.ContainsFunc(c.Networks, func(p cnm.Pair[cnm.Network]) bool { return hasPolicies(p.Was) != hasPolicies(p.Is) })
	for _, id := range ids {
		if v.Sandbox(id) == nil {
			f.applied.Delete(id)
		}
		due = due || f.outdated(v, id, current)
	}
	if due {
		f.Core.Queue.Add(kind, "")
	}
	defer f.generation.Add(1)
	if len(ids) == 0 {
		return // no local sandbox changed, so avoid waiting for f.mu, which the log reader may hold
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.directory != nil {
		f.directory.update(v, ids)
	}
	if len(f.unclaimed) > 0 {
		c.AfterUnlock(func(context.Context) { f.claim() }) // deferred, so that the egress feature's Follow runs first
	}
}

func hasPolicies(n *cnm.Network) bool { return n != nil && len(n.Policies) > 0 }

// apply starts or stops reading the kernel's packet log, and updates the trace rules of the sandboxes that recordings
// select.
func (f *Feature) apply(ctx context.Context, _ string) error {
	v, current := f.Core.View(), f.current()
	hasLists := f.hasLists.Load() || slices.ContainsFunc(v.Sandboxes(), func(sb *cnm.Sandbox) bool { return sb.AllowList != nil })
	err := f.setReading(ctx, hasLists || len(current) > 0 || slices.ContainsFunc(v.Networks(), hasPolicies))
	if hasLists {
		f.hasLists.Store(true)
		f.readsForLists.Store(true)
	}
	if outdated := slices.DeleteFunc(v.Sandboxes(), func(sb *cnm.Sandbox) bool { return !f.outdated(v, sb.ID, current) }); len(outdated) > 0 {
		err = errors.Join(err, f.Core.RepairSome(ctx, &core.Repair{}, nil, outdated))
	}
	return err
}

func (f *Feature) setReading(ctx context.Context, wanted bool) (err error) {
	broken := f.broken.Swap(nil)
	if f.stop != nil && (!wanted || broken != nil) {
		f.stop()
		f.stop = nil
	}
	f.setDirectory(wanted)
	if broken != nil {
		return *broken // on this error the queue retries after a pause, and the retry opens a new reader
	}
	if wanted && f.stop == nil {
		f.stop, err = f.Log.Read(ctx, f.deliver, func(err error) {
			f.broken.Store(&err)
			f.Core.Queue.Add(kind, "")
		})
		f.rememberPorts()
	}
	return err
}

// rememberPorts tells a new log reader the bridge ports of the existing containers.
func (f *Feature) rememberPorts() {
	f.mu.Lock()
	defer f.mu.Unlock()

	for link := range f.directory.byLink {
		f.Log.RememberPort(link)
	}
}

func (f *Feature) setDirectory(wanted bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	switch {
	case !wanted:
		f.directory, f.repeats, f.unclaimed = nil, nil, nil
		clear(f.denied)
	case f.directory == nil:
		f.directory, f.repeats, f.unclaimed = newDirectory(f), make(repeats), make(unclaimed)
	}
}

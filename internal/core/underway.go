package core

import (
	"maps"
	"slices"
	"sync"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
)

// owners counts the running commits for each owner tag, such as "network/ID".
type owners struct {
	mu    sync.Mutex
	count map[string]int
	// followers is the number of callers that have started recording finished commits with owners.follow, and not yet
	// stopped.
	followers int
	// ended maps an owner tag, such as "network/ID", to the sequence number of the last finished commit with that tag.
	// The numbers come from the counter owners.endings. The map is filled only while recording is on; see
	// owners.follow.
	ended map[string]int
	// endings counts the finished commits.
	endings int
}

// follow starts recording the owner tags of commits that finish, until the returned function is called.
func (o *owners) follow() (end func()) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.followers++
	return func() {
		o.mu.Lock()
		defer o.mu.Unlock()
		if o.followers--; o.followers == 0 {
			o.ended = nil
		}
	}
}

// mark returns a function that reports the owner tags, such as "network/ID", of recent commits. A commit is recent if
// it is still running, or if it finished after the call to mark. Call owners.follow before mark, because finished
// commits are not recorded otherwise.
func (o *owners) mark() (since func() map[string]bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	marked := o.endings
	return func() map[string]bool {
		out := o.owners()
		o.mu.Lock()
		defer o.mu.Unlock()
		for name, at := range o.ended {
			if at > marked {
				out[name] = true
			}
		}
		return out
	}
}

// finished returns the number of commits that have finished.
func (o *owners) finished() int {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.endings
}

// touched reports whether a commit with one of the owner tags is running, or has finished after an earlier result of
// owners.finished. The caller must have called owners.follow before that.
func (o *owners) touched(names []string, since int) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return slices.ContainsFunc(names, func(name string) bool { return o.ended[name] > since || o.count[name] > 0 })
}

// add registers a running commit under the owner tags of its records and of the kernel state before and after it. Call the
// returned function when the commit ends.
func (o *owners) add(change *cnm.Change, there, wanted []netstate.Part) (done func()) {
	names := make(map[string]bool)
	for _, p := range there {
		names[p.Owner] = true
	}
	for _, p := range wanted {
		names[p.Owner] = true
	}
	for _, name := range change.Owners() {
		names[name] = true
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.count == nil {
		o.count = make(map[string]int)
	}
	for name := range names {
		o.count[name]++
	}
	return func() {
		o.mu.Lock()
		defer o.mu.Unlock()
		o.endings++
		for name := range names {
			if o.count[name]--; o.count[name] == 0 {
				delete(o.count, name)
			}
			if o.followers > 0 {
				if o.ended == nil {
					o.ended = make(map[string]int)
				}
				o.ended[name] = o.endings
			}
		}
	}
}

func (o *owners) owners() map[string]bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	out := make(map[string]bool, len(o.count))
	for name := range maps.Keys(o.count) {
		out[name] = true
	}
	return out
}

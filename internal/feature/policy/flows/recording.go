package flows

import (
	"context"
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
)

const (
	maxRecordings = 64
	// LongestRecording is the maximum duration of one recording.
	LongestRecording = 7 * 24 * time.Hour
)

// Recording requests that the selected containers' connections be logged until a given time. It is not persisted.
type Recording struct {
	Name string
	Selection
	Until time.Time
}

// Selection selects containers. The zero value selects all of them.
type Selection struct {
	// Container selects a container by its name, its ID, or an ID prefix of at least 12 digits.
	Container string
	// Labels selects the containers that have all these labels. A container's labels can differ between its networks; a
	// match in one network is enough.
	Labels map[string]string
	// Shared restricts the selection to containers that are on a multi-host network. It is set for requests from other
	// hosts.
	Shared bool
}

func (s Selection) has(c *Container) bool {
	if c == nil {
		return false
	}
	named, visible := s.Container == "" || c.called(s.Container), !s.Shared || c.shared
	return named && visible && (len(s.Labels) == 0 || len(c.NetworksWith(s.Labels)) > 0)
}

// selects reports whether any of the recordings covers a sandbox. A sandbox whose name and labels are still pending is
// always covered.
func selects(recordings []Recording, v *cnm.View, sandboxID string) bool {
	if len(recordings) == 0 {
		return false
	}
	sb := v.Sandbox(sandboxID)
	if sb == nil {
		return false
	}
	return covers(recordings, containerOf(v, sb))
}

func covers(recordings []Recording, c *Container) bool {
	return len(c.memberships) > 0 && slices.ContainsFunc(recordings, func(r Recording) bool { return r.has(c) || (c.pending() && (!r.Shared || c.shared)) })
}

// Record starts a recording, or replaces the recording with the same name. It returns once the connections of the
// selected running containers are being logged.
func (f *Feature) Record(ctx context.Context, r Recording) error {
	const op = "record flows"
	if err := f.Log.CanTrace(ctx); err != nil {
		return cnm.Wrap(op, err)
	}
	var renewed, full bool
	f.edit(func(all []Recording) []Recording {
		if i := slices.IndexFunc(all, func(other Recording) bool { return other.Name == r.Name }); i >= 0 {
			renewed, all[i] = reflect.DeepEqual(all[i].Selection, r.Selection), r
			return all
		}
		if full = len(all) >= maxRecordings; full {
			return all
		}
		return append(all, r)
	})
	if full {
		return cnm.E(op, cnm.Exhausted, fmt.Errorf("%d recordings are running; stop some with: dnet flows stop", maxRecordings))
	}
	if !renewed {
		f.Core.Queue.Wait(ctx, kind, "")
	}
	for _, failure := range f.Core.Queue.Failures() {
		if failure.Kind == kind {
			return cnm.Wrap(op, failure.Err)
		}
	}
	return nil
}

// StopRecording stops the named recording, if it exists. The flows it has captured are kept.
func (f *Feature) StopRecording(ctx context.Context, name string) {
	f.edit(func(all []Recording) []Recording {
		return slices.DeleteFunc(all, func(r Recording) bool { return r.Name == name })
	})
	f.Core.Queue.Wait(ctx, kind, "")
}

// Recordings returns the active recordings. The caller must not modify them.
func (f *Feature) Recordings() []Recording { return f.current() }

// edit replaces the list of recordings with the result of the callback, and sets a timer for the earliest expiry.
func (f *Feature) edit(change func([]Recording) []Recording) {
	f.editing.Lock()
	defer f.editing.Unlock()
	all := change(slices.Clone(f.current()))
	f.recordings.Store(&all)
	if f.expiry != nil {
		f.expiry.Stop()
	}
	if len(all) > 0 {
		first := slices.MinFunc(all, func(a, b Recording) int { return a.Until.Compare(b.Until) })
		f.expiry = time.AfterFunc(time.Until(first.Until), f.expire)
	}
}

func (f *Feature) expire() {
	f.edit(func(all []Recording) []Recording {
		return slices.DeleteFunc(all, func(r Recording) bool { return time.Until(r.Until) <= 0 })
	})
	f.Core.Queue.Add(kind, "")
}

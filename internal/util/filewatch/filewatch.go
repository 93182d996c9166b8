// Package filewatch reports when the file at a path may have changed: it was written, replaced, removed or created, or
// a symbolic link on the way to it was changed.
package filewatch

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/fsnotify/fsnotify"
)

const (
	// burst is how long changes are collected before they are reported together.
	burst = 100 * time.Millisecond
	// regular is the interval at which the notify callback is called even without an inotify event. Two kinds of change
	// cause no event: mounting over the path, and another host's write to a network file system.
	regular = 30 * time.Second
	// blind is the polling interval if no inotify watch is available (see the limits in inotify(7)).
	blind = 2 * time.Second
	// maxLinks is the maximum number of symbolic links that Linux follows in one path (path_resolution(7)).
	maxLinks = 40
)

// Watch calls notify once it is watching, and then whenever the file at the absolute path may have changed, until ctx
// is done. A burst of changes is reported once, and there may be spurious calls.
func Watch(ctx context.Context, path string, notify func()) {
	for ctx.Err() == nil {
		// Start watching before notify reads the file, so that no change is missed.
		w := open(path)
		notify()
		w.wait(ctx)
		w.close()
	}
}

// watcher holds the inotify watches for one path. It is used to wait for a single change, and then replaced.
type watcher struct {
	events *fsnotify.Watcher // nil if inotify is unavailable
	paths  []string
}

func open(path string) *watcher {
	events, err := fsnotify.NewWatcher()
	if err != nil {
		return new(watcher)
	}
	w := &watcher{events: events}
	var watched []string
	watched, w.paths = way(path)
	for _, place := range watched {
		if err := events.Add(place); err != nil {
			w.close()
			return new(watcher)
		}
	}
	return w
}

// way resolves a path and returns what is needed to watch it with inotify. The "watched" result lists the files to add
// watches for: each directory that contains one of the path's symbolic links or its last element, and the file itself
// if it exists. The "paths" result is a filter: only events for these paths are relevant.
func way(path string) (watched, paths []string) {
	at, rest := string(filepath.Separator), split(path)
	for links := 0; len(rest) > 0 && links < maxLinks; {
		next := filepath.Join(at, rest[0])
		rest = rest[1:]
		info, err := os.Lstat(next)
		if err == nil && info.IsDir() {
			at = next
			continue
		}
		watched, paths = append(watched, at), append(paths, at, next)
		if err != nil {
			return watched, paths
		}
		if info.Mode()&os.ModeSymlink == 0 {
			// Watch the file itself too. If the file is a bind mount, writes to it cause no events on this directory.
			return append(watched, next), paths
		}
		target, err := os.Readlink(next)
		if err != nil {
			return watched, paths
		}
		links++
		if filepath.IsAbs(target) {
			at = string(filepath.Separator)
		}
		rest = append(split(target), rest...)
	}
	return watched, paths
}

func split(path string) []string {
	return strings.FieldsFunc(path, func(r rune) bool { return r == filepath.Separator })
}

// wait returns shortly after a change, or when the periodic notification is due.
func (w *watcher) wait(ctx context.Context) {
	if w.events == nil {
		pause(ctx, blind)
		return
	}
	end := time.After(regular)
	for {
		select {
		case event := <-w.events.Events:
			if slices.Contains(w.paths, event.Name) {
				pause(ctx, burst)
				return
			}
		case <-w.events.Errors: //nolint:errcheck // events were lost, and a change may be among them
			pause(ctx, burst)
			return
		case <-end:
			return
		case <-ctx.Done():
			return
		}
	}
}

func pause(ctx context.Context, d time.Duration) {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
}

func (w *watcher) close() {
	if w.events != nil {
		_ = w.events.Close() // the error is ignored: Close only waits for fsnotify's goroutine to exit
	}
}

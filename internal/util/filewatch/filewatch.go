// Package filewatch notifies its user when something else may be read at a path: the file
// was written, replaced, removed or made, or a symbolic link on the way to it was changed.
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
	// burst is how long changes are collected: several often come together.
	burst = 100 * time.Millisecond
	// Two changes cause no event: a file system mounted over the path, and what other hosts
	// write on a network file system. So there is a notice after regular at the latest, and
	// after blind if the system has no means left to watch with (inotify(7), limits).
	regular = 30 * time.Second
	blind   = 2 * time.Second
	// mostLinks is how many symbolic links Linux follows (path_resolution(7)).
	mostLinks = 40
)

// Watch calls notify when it is watching, and then whenever something else may be read at
// the path, which is absolute, until ctx is done. One call stands for changes that come
// together, and there may be calls without any.
func Watch(ctx context.Context, path string, notify func()) {
	for ctx.Err() == nil {
		// The folders on the way to the file are watched before the file is read, so that
		// no change is missed.
		w := open(path)
		notify()
		w.wait(ctx)
		w.close()
	}
}

// watcher waits for one change.
type watcher struct {
	events *fsnotify.Watcher // nil if there can be none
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

// way returns the folders in which a name on the way to the file may come to mean something
// else, and the file if it is there; and as paths those names and all of that.
func way(path string) (watched, paths []string) {
	at, rest := string(filepath.Separator), split(path)
	for links := 0; len(rest) > 0 && links < mostLinks; {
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
			// A mount may show a file here that is in no folder of this system.
			return append(watched, next), paths
		}
		target, err := os.Readlink(next)
		if err != nil {
			return watched, paths
		}
		if links++; filepath.IsAbs(target) {
			at = string(filepath.Separator)
		}
		rest = append(split(target), rest...)
	}
	return watched, paths
}

func split(path string) []string {
	return strings.FieldsFunc(path, func(r rune) bool { return r == filepath.Separator })
}

// wait returns a moment after a change, or when it is time for a notice anyway.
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
		_ = w.events.Close() // it only waits for its goroutine
	}
}

package client

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"io"
	"iter"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/backoff"
)

// FromNow is the value of EventOptions.After that skips past events and starts with the next new one.
const FromNow uint64 = math.MaxUint64

// Initial and maximum delay before reconnecting to the daemon's event stream.
const (
	firstWait = 100 * time.Millisecond
	longWait  = 3 * time.Second
)

// maxEvent is the maximum size of an event in bytes, far above any real event.
const maxEvent = 1 << 20

// EventOptions selects the events to stream.
type EventOptions struct {
	// After starts the stream after the event with this sequence number. Zero starts with the oldest event that the
	// daemon has buffered.
	After uint64
	// Type and Action, if not empty, restrict the stream to matching events.
	Type, Action string
	// Lost, if not nil, is called with the reason each time the connection is lost, before reconnecting.
	Lost func(error)
}

// Events streams the daemon's events until ctx is done, which ends the stream without an error.
//
// If the connection is lost, Events keeps reconnecting and resumes after the last event seen. If the daemon has
// restarted meanwhile, it resumes with the new daemon's oldest event. It yields an error and stops only if the first
// request fails, or if a later request fails in a way that retrying cannot fix.
func (c *Client) Events(ctx context.Context, options EventOptions) iter.Seq2[httpapi.Event, error] {
	return func(yield func(httpapi.Event, error) bool) {
		started, err := c.started(ctx)
		retry := backoff.Backoff{First: firstWait, Max: longWait}
		for first := true; ; first = false {
			if err == nil {
				var seen bool
				seen, err = c.stream(ctx, &options.After, options, func(e httpapi.Event) bool { return yield(e, nil) })
				if errors.Is(err, errEnough) {
					return
				}
				if seen {
					retry.Reset()
					first = false
				}
			}
			if ctx.Err() != nil {
				return
			}
			if (first && !errors.Is(err, errBroken)) || isFinal(err) {
				yield(httpapi.Event{}, err)
				return
			}
			if options.Lost != nil {
				options.Lost(err)
			}
			if retry.Wait(ctx) != nil {
				return
			}
			var now time.Time
			if now, err = c.started(ctx); err == nil && !now.Equal(started) {
				started, options.After = now, 0
			}
		}
	}
}

// Errors that end an event stream.
var (
	// errEnough means that the caller has stopped reading events.
	errEnough = errors.New("no more events are wanted")
	// errBroken means that the stream ended after it had been established.
	errBroken = errors.New("the event stream ended")
)

// isFinal reports whether another attempt would end in the same error.
func isFinal(err error) bool {
	switch cnm.KindOf(err) {
	case cnm.Invalid, cnm.Unsupported, cnm.NotFound, cnm.Forbidden:
		return true
	}
	return false
}

// started returns the daemon's start time, which callers compare to detect a restart. If the daemon does not report a
// start time, the result is always the zero time, so no restart is detected.
func (c *Client) started(ctx context.Context) (time.Time, error) {
	info, err := c.Info(ctx)
	if errors.Is(err, cnm.NotFound) || errors.Is(err, cnm.Unsupported) {
		err = nil
	}
	return info.Started, err
}

// stream opens one connection to the event stream, and passes each event to yield. The stream starts after the sequence
// number in *after, which is updated with each event. The boolean result reports whether any event arrived.
func (c *Client) stream(ctx context.Context, after *uint64, options EventOptions, yield func(httpapi.Event) bool) (seen bool, err error) {
	text := strconv.FormatUint(*after, 10)
	r := get("events").where("after", text, "type", options.Type, "action", options.Action)
	r.accept = "text/event-stream"
	answer, err := c.send(ctx, r)
	if err != nil {
		return false, err
	}
	defer answer.Body.Close() //nolint:errcheck // read only
	for data, err := range messages(answer.Body) {
		if err != nil {
			return seen, errors.Join(errBroken, err)
		}
		var event httpapi.Event
		if err := json.Unmarshal([]byte(data), &event); err != nil {
			return seen, c.malformedResponse(ctx, r, err)
		}
		seen = true
		if event.Sequence > 0 {
			*after = event.Sequence
		}
		if !yield(event) {
			return seen, errEnough
		}
	}
	return seen, errBroken
}

// messages parses a stream of server-sent events, and yields the "data" field of each. It ignores comments, and also
// the other fields, because the data contains the same information.
func messages(from io.Reader) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		lines := bufio.NewScanner(from)
		lines.Buffer(make([]byte, 4096), maxEvent)
		var data []string
		for lines.Scan() {
			line := strings.TrimSuffix(lines.Text(), "\r")
			if line == "" {
				if len(data) > 0 && !yield(strings.Join(data, "\n"), nil) {
					return
				}
				data = nil
				continue
			}
			if field, value, _ := strings.Cut(line, ":"); field == "data" {
				data = append(data, strings.TrimPrefix(value, " "))
			}
		}
		if err := lines.Err(); err != nil {
			yield("", err)
		}
	}
}

package httpserver

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/engine"
)

// heartbeat is the interval of keep-alive comments on an idle event stream. It is well below the usual proxy timeout of
// one minute.
const heartbeat = 15 * time.Second

// closeTime is how long a pending write may take once the server closes. It is a small part of the daemon's shutdown
// time.
const closeTime = time.Second

// events streams the engine's events as server-sent events (see the HTML standard).
func (s *Server) events(r *request) error {
	after, err := r.after()
	if err != nil {
		return err
	}
	control := http.NewResponseController(r.w)
	r.w.Header().Set("Content-Type", "text/event-stream")
	r.w.Header().Set("Cache-Control", "no-store")
	send := func(text string) bool {
		// A client that stops reading is disconnected, and can reconnect to get the events it missed.
		_, err := r.w.Write([]byte(text))
		return err == nil && control.Flush() == nil
	}
	if p, ok := r.w.(*deadlineWriter); ok {
		p.ending = s.ctx
	}
	// Set a write deadline when the server closes. Otherwise a write to a stalled client would stay blocked.
	defer context.AfterFunc(s.ctx, func() { _ = control.SetWriteDeadline(time.Now().Add(closeTime)) })()
	if !send(": events\n\n") {
		return nil
	}
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	defer context.AfterFunc(s.ctx, cancel)()
	// Read events in a goroutine, and wait for it before returning.
	read := make(chan engine.Event)
	go func() {
		defer close(read)
		for event := range s.engine.Events(ctx, after) {
			select {
			case read <- event:
			case <-ctx.Done():
				return
			}
		}
	}()
	defer func() {
		cancel()
		for range read { //nolint:revive // what is read no more is dropped
		}
	}()
	ticker := time.NewTicker(heartbeat)
	defer ticker.Stop()
	for {
		select {
		case event, more := <-read:
			if !more || (r.wantsEvent(event) && !send(eventText(event))) {
				return nil
			}
		case <-ticker.C:
			if !send(": still here\n\n") {
				return nil
			}
		}
	}
}

// after returns the sequence number of the last event that the client has seen. If the request gives no number, after
// returns the largest uint64, which selects only future events.
func (r *request) after() (uint64, error) {
	text := r.Header.Get("Last-Event-ID")
	if text == "" {
		text = r.query.Get("after")
	}
	if text == "" {
		return 1<<64 - 1, nil
	}
	after, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		return 0, invalid("query \"after\": value %q: want the number of an event, or 0 for all that are remembered", text)
	}
	return after, nil
}

func (r *request) wantsEvent(e engine.Event) bool {
	kind, action := r.query.Get("type"), r.query.Get("action")
	if e.Action == engine.EventMissed {
		return true
	}
	return (kind == "" || kind == string(e.Type)) && (action == "" || action == string(e.Action))
}

func eventText(e engine.Event) string {
	text, err := json.Marshal(httpapi.Event{
		Sequence: e.Sequence, Time: e.Time, Type: string(e.Type), Action: string(e.Action), ID: e.ID, Name: e.Name,
		Network: e.Network, NetworkID: e.NetworkID, Container: e.Container, SandboxID: e.SandboxID, Detail: e.Detail,
	})
	if err != nil { // cannot happen for this type
		return ": " + err.Error() + "\n\n"
	}
	return fmt.Sprintf("id: %d\nevent: %s.%s\ndata: %s\n\n", e.Sequence, e.Type, e.Action, text)
}

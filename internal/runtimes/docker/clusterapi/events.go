package clusterapi

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"net/http"
	"strings"
	"time"
)

// event is a change of a container. The zero event stands for the events that a slow client has missed.
type event struct {
	number uint64
	at     time.Time
	action string
	of     *container
}

// eventsBetween returns the events that lead from one version of a container to the next. Either may be nil. A change of addresses or
// labels is reported as "start", because Traefik reloads containers only after a "start", "die" or "health_status" event.
func eventsBetween(was, is *container) (out []event) {
	switch {
	case was == nil && is == nil:
		return nil
	case is == nil:
		return []event{{action: "die", of: was}, {action: "destroy", of: was}}
	case was == nil || !was.sameTarget(is):
		return []event{{action: "start", of: is}}
	}
	add := func(happened bool, action string) {
		if happened {
			out = append(out, event{action: action, of: is})
		}
	}
	add(was.listing.Name != is.listing.Name, "rename")
	add(was.state != is.state && is.state == statePaused, "pause")
	add(was.state != is.state && is.state == stateRunning, "unpause")
	add(was.health != is.health, "health_status: "+strings.Replace(is.health, healthNone, healthHealthy, 1))
	return out
}

// eventMessage is an entry of GET /events. The fields "status", "id" and "from" are for clients older than API 1.52.
type eventMessage struct {
	Type, Action string
	Actor        struct {
		ID         string
		Attributes map[string]string
	}
	Status   string `json:"status"`
	ID       string `json:"id"`
	From     string `json:"from"`
	Scope    string `json:"scope"`
	Time     int64  `json:"time"`
	TimeNano int64  `json:"timeNano"`
}

const eventType, eventScope = "container", "local"

func (e event) message() eventMessage {
	l := e.of.listing
	out := eventMessage{Type: eventType, Action: e.action, Status: e.action, ID: l.ID, From: l.Image, Scope: eventScope, Time: e.at.Unix(), TimeNano: e.at.UnixNano()}
	out.Actor.ID, out.Actor.Attributes = l.ID, maps.Clone(e.of.labels)
	out.Actor.Attributes["name"], out.Actor.Attributes["image"] = l.Name, l.Image
	return out
}

// streamEvents answers GET /events. If a slow client has missed events, its stream is closed, which makes the client list
// the containers again.
func (c *Catalog) streamEvents(w http.ResponseWriter, r *http.Request) error {
	selected, err := parseFilters(r, eventFilters())
	since, sinceErr := parseTime(r, "since")
	until, untilErr := parseTime(r, "until")
	if err := cmp.Or(err, sinceErr, untilErr); err != nil {
		return err
	}
	present := c.current.Load().lastEvent
	after := cmp.Or(listedAt(r).Swap(0), present)
	if !since.IsZero() {
		after = 0
	}
	reply, encoder := http.NewResponseController(w), json.NewEncoder(w)
	// send streams the matching events with numbers in the range (after, last], and reports whether it has sent them all.
	send := func(ctx context.Context, after, last uint64) bool {
		for e := range c.events.Read(ctx, after, func(uint64) event { return event{} }) {
			if e.of == nil || (!until.IsZero() && e.at.After(until)) {
				return false
			}
			wanted := selected(e) && !e.at.Before(since)
			if wanted && cmp.Or(extendDeadline(w), encoder.Encode(e.message()), reply.Flush()) != nil {
				return false
			}
			if e.number == last {
				return true
			}
		}
		return false
	}
	defer extendDeadline(w) //nolint:errcheck // for the end of the reply, which fails without it
	_ = reply.Flush()       // the header; a client that has gone ends the request's context
	ctx := r.Context()
	if max(after, noEvent) < present && !send(ctx, after, present) {
		return nil
	}
	if !until.IsZero() {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, until)
		defer cancel()
	}
	send(ctx, present, 0)
	return nil
}

// parseTime reads a parameter in Docker's form, SECONDS[.FRACTION] since 1970. It returns the zero time if there is none.
func parseTime(r *http.Request, parameter string) (time.Time, error) {
	text := r.URL.Query().Get(parameter)
	if text == "" {
		return time.Time{}, nil
	}
	elapsed, err := time.ParseDuration(text + "s")
	if err != nil || strings.Trim(text, "0123456789.") != "" {
		return time.Time{}, refuse(http.StatusBadRequest, "%s %q: want seconds since 1970", parameter, text)
	}
	return time.Unix(0, 0).Add(elapsed), nil
}

package multihost

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"slices"
	"sync"
)

// maxLine bounds an event or a sample of statistics, in bytes.
const maxLine = 4 << 20

// editedStream is a stream of JSON objects, one on each line, each of which passes through a function.
type editedStream struct {
	io.Closer
	lines *bufio.Scanner
	// edit changes an object, and reports whether to keep it.
	edit    func(object) bool
	pending bytes.Buffer
}

func editStream(body io.ReadCloser, edit func(object) bool) *editedStream {
	lines := bufio.NewScanner(body)
	lines.Buffer(nil, maxLine)
	return &editedStream{Closer: body, lines: lines, edit: edit}
}

// next returns the next object that s.edit keeps, as an edited line, or io.EOF.
func (s *editedStream) next() ([]byte, error) {
	for s.lines.Scan() {
		var o object
		if err := json.Unmarshal(s.lines.Bytes(), &o); err != nil {
			return nil, err
		}
		if s.edit(o) {
			line, err := json.Marshal(o)
			return append(line, '\n'), err
		}
	}
	if err := s.lines.Err(); err != nil {
		return nil, err
	}
	return nil, io.EOF
}

// Read implements io.Reader.
func (s *editedStream) Read(into []byte) (int, error) {
	if s.pending.Len() == 0 {
		line, err := s.next()
		if err != nil {
			return 0, err
		}
		s.pending.Write(line)
	}
	return s.pending.Read(into)
}

// renameStats puts the container's display name into its statistics, from which docker stats takes it.
func (d *Docker) renameStats(c container, reply *http.Response) *http.Response {
	name := "/" + d.displayName(c.host, c.name)

	// The new name changes the length of the body.
	reply.Header.Del("Content-Length")
	reply.ContentLength = -1
	reply.Body = editStream(reply.Body, func(sample object) bool {
		setField(sample, "name", name)
		return true
	})
	return reply
}

// mergedStream is the events of all hosts. It ends when the last host's stream has ended.
type mergedStream struct {
	*io.PipeReader
	cancel func()
	ended  chan struct{}
}

// Close implements io.Closer.
func (s mergedStream) Close() error {
	s.cancel()
	err := s.PipeReader.Close()
	<-s.ended
	return err
}

// mergeEvents answers "docker events" with one stream of the events of all hosts. It replies once all hosts have
// accepted the subscription, so that the client misses no later event.
func (d *Docker) mergeEvents(r *http.Request) (*http.Response, error) {
	given, err := parseFilters(r.URL.Query())
	if err != nil {
		return nil, err
	}
	if _, err := d.currentIndex(r.Context()); err != nil { // loads the index, which displayName needs
		return nil, err
	}

	ctx, cancel := context.WithCancel(r.Context())
	reader, writer := io.Pipe()
	var copiers sync.WaitGroup
	subscribe := func(timeoutCtx context.Context, h *host) (struct{}, error) {
		// The subscription outlives askAll, whose time limit applies only until the reply begins.
		subscription, unsubscribe := context.WithCancel(ctx)
		stopTimeout := context.AfterFunc(timeoutCtx, unsubscribe)
		defer stopTimeout()

		reply, err := h.open(subscription, h.localizeEventFilters(r, given)) //nolint:bodyclose // copyEvents closes it
		if err == nil {
			copiers.Go(func() { d.copyEvents(ctx, writer, h, reply.Body) })
		}
		return struct{}{}, err
	}
	_, err = askAll(ctx, d, subscribe)

	// Even after an error some copiers may run, and merged.Close waits for them.
	merged := mergedStream{PipeReader: reader, cancel: cancel, ended: make(chan struct{})}
	go func() {
		copiers.Wait()
		_ = writer.Close() // it cannot fail
		close(merged.ended)
	}()
	if err != nil {
		_ = merged.Close() // it cannot fail
		return nil, err
	}
	return newReply(r, http.StatusOK, merged), nil
}

// copyEvents copies a host's events to the merged stream until either ends. It records a failure if the host's stream
// breaks, and closes body.
func (d *Docker) copyEvents(ctx context.Context, to *io.PipeWriter, h *host, body io.ReadCloser) {
	events := editStream(body, func(event object) bool {
		actorID := d.renameActor(h, event)
		return d.mayReportOn(h, actorID)
	})
	defer events.Close() //nolint:errcheck // read only

	for {
		line, err := events.next()
		if err != nil {
			// Once the client has gone, the subscription is canceled, and the host is not to blame for the error.
			if err != io.EOF && ctx.Err() == nil { //nolint:errorlint // next does not wrap it
				d.recordFailure(h, err)
			}
			return
		}
		if _, err := to.Write(line); err != nil {
			return
		}
	}
}

// renameActor puts the display name into an event about a container. It returns the ID of the event's actor, which is
// Docker's term for the object that an event is about.
func (d *Docker) renameActor(h *host, event object) (actorID string) {
	actor := field[struct {
		ID         string
		Attributes map[string]string
	}](event, "Actor")
	if name := actor.Attributes["name"]; name != "" && field[string](event, "Type") == "container" {
		actor.Attributes["name"] = d.displayName(h, name)
	}

	// The client must see the ID that mayReportOn checks, also in "id", where older API versions have it.
	setField(event, "Actor", actor)
	if event["id"] != nil {
		setField(event, "id", actor.ID)
	}

	return actor.ID
}

// mayReportOn reports whether a host's events about an ID are passed on. They are not if the ID is known to be that of
// another host's container.
func (d *Docker) mayReportOn(h *host, actorID string) bool {
	d.mu.Lock()
	defer d.mu.Unlock()

	owners := d.claims[actorID]
	return len(owners) == 0 || slices.Contains(owners, h)
}

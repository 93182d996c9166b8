package systemd

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/util/backoff"
)

// writePause is the time between two requests of a noteWriter.
const writePause = 500 * time.Millisecond

// noteWriter is a client that keeps adding numbered notes to the example application, each on a new connection.
type noteWriter struct {
	// stop ends the writes before the test ends, and waits for the last one.
	stop func()

	mu           sync.Mutex
	acknowledged []string
	failures     []error
}

// startNoteWriter writes through a host, until the test ends.
func startNoteWriter(t *testing.T, h *host) *noteWriter {
	return startWriter(t, writePause, func(note string) error { return postNote(h, note, requestLimit) })
}

// startWriter sends each note with post, until the test ends.
func startWriter(t *testing.T, pause time.Duration, post func(note string) error) *noteWriter {
	ctx, cancel := context.WithCancel(t.Context())
	var group sync.WaitGroup
	w := &noteWriter{stop: func() {
		cancel()
		group.Wait()
	}}

	group.Go(func() { w.writeNotes(ctx, pause, post) })
	t.Cleanup(w.stop)

	return w
}

func (w *noteWriter) writeNotes(ctx context.Context, pause time.Duration, post func(note string) error) {
	for number := 0; backoff.Sleep(ctx, pause) == nil; number++ {
		note := fmt.Sprint("note-", number)
		err := post(note)

		w.mu.Lock()
		if err == nil {
			w.acknowledged = append(w.acknowledged, note)
		} else {
			w.failures = append(w.failures, fmt.Errorf("%s: %w", time.Now().Format(time.StampMilli), err))
		}
		w.mu.Unlock()
	}
}

func postNote(h *host, note string, limit time.Duration) error {
	return submitForm(h, "/", "application/x-www-form-urlencoded", url.Values{"text": {note}}.Encode(), limit)
}

// postUpload uploads a file whose name and content are both the given text.
func postUpload(h *host, text string, limit time.Duration) error {
	const form = "--part\r\nContent-Disposition: form-data; name=\"file\"; filename=%q\r\n\r\n%[1]s\r\n--part--\r\n"

	return submitForm(h, "/uploads", "multipart/form-data; boundary=part", fmt.Sprintf(form, text), limit)
}

// submitForm returns nil if the application acknowledges the form, which it does with a redirect.
func submitForm(h *host, path, contentType, body string, limit time.Duration) error {
	browser := http.Client{
		Timeout:       limit,
		Transport:     &http.Transport{DisableKeepAlives: true},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}

	reply, err := browser.Post("http://"+h.address+path, contentType, strings.NewReader(body))
	if err != nil {
		return err
	}
	defer reply.Body.Close() //nolint:errcheck // read only

	if reply.StatusCode != http.StatusSeeOther {
		return fmt.Errorf("%s answers %s", h.name, reply.Status)
	}
	return nil
}

// results returns the outcome of all requests so far.
func (w *noteWriter) results() (acknowledged []string, failures []error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.acknowledged), slices.Clone(w.failures)
}

// awaitSuccess waits until several new requests in a row have succeeded.
func (w *noteWriter) awaitSuccess(t *testing.T) {
	t.Helper()
	const inARow = 12

	oldNotes, oldFailures := w.results()
	await(t, "successful writes", func() error {
		notes, failures := w.results()
		if len(failures) > len(oldFailures) {
			oldNotes = notes
			oldFailures = failures
			return failures[len(failures)-1]
		}
		if count := len(notes) - len(oldNotes); count < inARow {
			return fmt.Errorf("only %d in a row have succeeded", count)
		}
		return nil
	})
}

// requireNoFailure fails the test if a request fails during the action, or just after it.
func (w *noteWriter) requireNoFailure(t *testing.T, action func()) {
	t.Helper()

	_, before := w.results()
	action()
	w.awaitSuccess(t)

	if _, after := w.results(); len(after) > len(before) {
		t.Errorf("writes have failed:\n%v", errors.Join(after[len(before):]...))
	}
}

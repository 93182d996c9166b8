package deploy

import (
	"context"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/docker/libnetwork/internal/util/faketime"
)

// roundTripper answers each request with status 200, and with the body that a function returns.
type roundTripper func(*http.Request) io.Reader

func (f roundTripper) RoundTrip(r *http.Request) (*http.Response, error) {
	header := http.Header{"Content-Type": {"application/vnd.docker.multiplexed-stream"}}

	return &http.Response{StatusCode: http.StatusOK, Header: header, Body: io.NopCloser(f(r))}, nil
}

// hookedHost is a host whose Docker and withdrawals write to a log.
type hookedHost struct {
	*host
	t *testing.T

	mu  sync.Mutex
	log []string
}

func newHookedHost(t *testing.T) *hookedHost {
	h := &hookedHost{host: &host{}, t: t}
	note := func(text string) {
		h.mu.Lock()
		defer h.mu.Unlock()
		h.log = append(h.log, text)
	}

	h.link.docker = roundTripper(func(r *http.Request) io.Reader {
		if strings.HasSuffix(r.URL.Path, "/containers/json") {
			return strings.NewReader(`[{"Id":"old"},{"Id":"new"}]`)
		}
		note(r.URL.Path[strings.LastIndex(r.URL.Path, "/")+1:])
		return strings.NewReader("{}")
	})
	h.gate = &gate{host: h.host, withdraw: func(context.Context, *host, string) func() {
		note("withdraw")
		return func() { note("undo") }
	}}
	h.gate.hooks.enabled = true

	return h
}

// play sends Compose's requests about a container, and compares what has happened since the last call.
func (h *hookedHost) play(actions, want string) {
	h.t.Helper()

	for action := range strings.FieldsSeq(actions) {
		if err := h.do(h.t.Context(), http.MethodPost, apiVersion+"/containers/old/"+action, nil); err != nil {
			h.t.Fatal(err)
		}
	}

	h.mu.Lock()
	defer h.mu.Unlock()
	if got := strings.Join(h.log, " "); got != want {
		h.t.Errorf("after %q, the host has seen %q, want %q", actions, got, want)
	}
	h.log = nil
}

func TestBackendIsWithdrawnBeforeItsStopHook(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		h := newHookedHost(t)
		h.play("exec exec restart", "withdraw exec exec restart")
		h.play("exec", "exec") // post_start

		h.gate.takeStopped()
		h.play("exec", "withdraw exec")
		advanceClock(markTime - 1)
		h.play("stop", "withdraw withdraw stop")
		advanceClock(markTime)
		h.close()
		h.play("", "")

		h = newHookedHost(t)
		h.play("exec", "withdraw exec") // the hook fails, so Compose does not stop the container
		h.close()
		h.play("", "undo")

		h = newHookedHost(t)
		h.gate.hooks.enabled = false
		h.play("exec", "exec")
	})
}

func TestComposeDoesNotSeeTheContainerThatItHasRemoved(t *testing.T) {
	h := newHookedHost(t)
	expectList := func(version, want string) {
		t.Helper()
		if got, err := get[[]struct{ ID string }](t.Context(), h.host, version+"/containers/json"); err != nil || got[0].ID != want {
			t.Errorf("the list of API %q is %v, %v; want %s first", version, got, err, want)
		}
	}

	h.gate.spare("old")
	expectList(apiVersion, "old")

	if err := h.do(t.Context(), http.MethodDelete, apiVersion+"/containers/old", nil); err != nil {
		t.Fatal(err)
	}
	expectList(apiVersion, "new")
	expectList("", "old")

	h.gate.endSparing()
	expectList(apiVersion, "old")
}

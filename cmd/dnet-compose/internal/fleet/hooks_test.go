package fleet

import (
	"context"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/util/faketime"
)

// composeAPI begins the path of each request from Compose.
const composeAPI = "/v1.51"

// roundTripper answers each request with status 200, and with the body that a function returns.
type roundTripper func(*http.Request) io.Reader

func (f roundTripper) RoundTrip(r *http.Request) (*http.Response, error) {
	header := http.Header{"Content-Type": {"application/vnd.docker.multiplexed-stream"}}

	return &http.Response{StatusCode: http.StatusOK, Header: header, Body: io.NopCloser(f(r))}, nil
}

// hookedHost is a host whose Docker and withdrawals write to a log.
type hookedHost struct {
	*Host
	t *testing.T

	mu  sync.Mutex
	log []string
}

func newHookedHost(t *testing.T) *hookedHost {
	h := &hookedHost{Host: &Host{}, t: t}
	note := func(text string) {
		h.mu.Lock()
		defer h.mu.Unlock()
		h.log = append(h.log, text)
	}

	h.Link.Docker = roundTripper(func(r *http.Request) io.Reader {
		if strings.HasSuffix(r.URL.Path, "/containers/json") {
			return strings.NewReader(`[{"Id":"old"},{"Id":"new"}]`)
		}
		note(r.URL.Path[strings.LastIndex(r.URL.Path, "/")+1:])
		return strings.NewReader("{}")
	})
	h.Gate = &gate{host: h.Host, withdraw: func(context.Context, *Host, string) func() {
		note("withdraw")
		return func() { note("undo") }
	}}
	h.Gate.hooks.enabled = true

	return h
}

// play sends Compose's requests about a container, and compares what has happened since the last call.
func (h *hookedHost) play(actions, want string) {
	h.t.Helper()

	for action := range strings.FieldsSeq(actions) {
		if err := h.Do(h.t.Context(), http.MethodPost, composeAPI+"/containers/old/"+action, nil); err != nil {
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
		h.play("exec exec restart", "withdraw exec exec json restart")
		h.play("exec", "exec") // post_start

		h.Gate.TakeStopped()
		h.play("exec", "withdraw exec")
		time.Sleep(MarkTime - 1)
		h.play("stop", "withdraw withdraw json stop")
		time.Sleep(MarkTime)
		h.close()
		h.play("", "")

		h = newHookedHost(t)
		h.play("exec", "withdraw exec") // the hook fails, so Compose does not stop the container
		h.close()
		h.play("", "undo")

		h = newHookedHost(t)
		h.Gate.hooks.enabled = false
		h.play("exec", "exec")
	})
}

func TestComposeDoesNotSeeTheContainerThatItHasRemoved(t *testing.T) {
	h := newHookedHost(t)
	expectList := func(version, want string) {
		t.Helper()
		if got, err := Get[[]struct{ ID string }](t.Context(), h.Host, version+"/containers/json"); err != nil || got[0].ID != want {
			t.Errorf("the list of API %q is %v, %v; want %s first", version, got, err, want)
		}
	}

	h.Gate.Spare("old")
	expectList(composeAPI, "old")

	if err := h.Do(t.Context(), http.MethodDelete, composeAPI+"/containers/old", nil); err != nil {
		t.Fatal(err)
	}
	expectList(composeAPI, "new")
	expectList("", "old")

	h.Gate.EndSparing()
	expectList(composeAPI, "old")
}

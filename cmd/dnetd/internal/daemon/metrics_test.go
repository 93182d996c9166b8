package daemon

import (
	"log/slog"
	"net/http"
	"testing"

	"github.com/docker/libnetwork/internal/configfile"
)

func TestMetricsListenerServesNothingElse(t *testing.T) {
	l, err := listenForMetrics(t.Context(), "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	d := &daemon{config: configfile.Default(), log: slog.New(slog.DiscardHandler)}
	d.token.Store(new("the token of the API"))

	server := d.newServer(l, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer server.Close() //nolint:errcheck // the test is over
	go func() { _ = server.Serve(l) }()

	for _, c := range []struct {
		method, path string
		want         int
	}{
		{http.MethodGet, "/metrics", http.StatusOK},
		{http.MethodPost, "/metrics", http.StatusMethodNotAllowed},
		{http.MethodGet, "/networks", http.StatusNotFound},
		{http.MethodGet, "/metrics/../networks", http.StatusNotFound},
	} {
		request, err := http.NewRequestWithContext(t.Context(), c.method, "http://"+l.Addr().String()+c.path, nil)
		if err != nil {
			t.Fatal(err)
		}
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			t.Fatal(err)
		}
		_ = response.Body.Close()

		if response.StatusCode != c.want {
			t.Errorf("%s %s: got status %d, want %d", c.method, c.path, response.StatusCode, c.want)
		}
	}
}
